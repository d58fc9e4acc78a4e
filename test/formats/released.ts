import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

/** Unpacks the fixture of `commit` into a folder that is removed after the test. No machine of it is running. */
export function releasedData(commit: string, { withLog = false } = {}): CrashSite {
  const site = new CrashSite();
  onTestFinished(() => site.remove());
  const archive = fileURLToPath(new URL(`fixtures/${commit}.tar.gz`, import.meta.url));
  // A Raft log segment takes 16 MB.
  const excluded = withLog ? [] : ['--exclude=raft/log'];
  execFileSync('tar', ['-xzf', archive, ...excluded, '--no-same-owner', '--no-overwrite-dir'], { cwd: site.folder });
  return site;
}
