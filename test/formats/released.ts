import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

/** The commits of the releases, oldest first. Each has an archive in `fixtures/`. */
export const RELEASES = [
  '2e1f4e6b',
  '623212b7',
  '078ddfa0',
  'd74d8bfe',
  '73b2d3bc',
  'b617b9f8',
  '6212358b',
  '2b548d29',
];

/** Serves the cluster records in the `records.json` of `folder`, as the managers would. */
export function releasedRecords(folder: string) {
  const texts = JSON.parse(readFileSync(path.join(folder, 'records.json'), 'utf8'));
  const read = async (_call, { name }) => ({ text: texts[name] ?? null, revision: texts[name] ? 1 : 0, now: 0 });
  return { swarm: { cluster: read }, stored: (name) => JSON.parse(texts[name]) };
}

/** Answers Docker's lists of configs and services from the files in `folder`, with their filters. */
export const releasedEngine = (folder: string) => async (request) => {
  const { pathname, searchParams } = new URL(request.path, 'http://docker');
  const { label = [], name = [] } = JSON.parse(searchParams.get('filters') ?? '{}');
  return JSON.parse(readFileSync(path.join(folder, `${pathname}.json`), 'utf8')).filter(({ Spec }) => {
    const labels = Object.entries(Spec.Labels).flatMap(([key, value]) => [key, `${key}=${value}`]);
    return label.every((one) => labels.includes(one)) && name.every((one) => Spec.Name.startsWith(one));
  });
};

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
