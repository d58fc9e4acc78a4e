/** `belt driver test` on each cloud's fake. Fakes have no real machines, so the test is interrupted after its create. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { run } from '../../src/cli/run.ts';
import { EVERY_CLOUD } from './every-cloud.ts';

// In turn, because loading one cloud's SDK blocks this process, and the requests to the other fakes would time out.
test.each(Object.keys(EVERY_CLOUD))(
  'an interrupted test leaves no machine on %s',
  async (driver) => {
    const cloud = await EVERY_CLOUD[driver]();
    const cwd = mkdtempSync(path.join(tmpdir(), 'belt-driver-test-'));
    try {
      const block = ['allow_from: [203.0.113.7]', ...cloud.block].map((line) => `  ${line}\n`).join('');
      writeFileSync(path.join(cwd, '.belt.yml'), `${driver}:\n${block}`);
      const stop = new AbortController();
      const seen = { stdout: '', stderr: '', machines: 0 };
      const onNote = (text: unknown) => {
        seen.stderr += String(text);
        if (stop.signal.aborted || !seen.stderr.includes('Check create')) return;
        seen.machines = cloud.machines();
        stop.abort();
      };
      const streams = {
        stdout: { write: (text: unknown) => void (seen.stdout += String(text)) },
        stderr: { write: onNote },
      };
      const ports = { cwd, env: { ...cloud.env, HOME: cwd }, now: Date.now, signal: stop.signal };
      const exit = await run(['driver', 'test', driver, '--yes'], { ...streams, stdin: null }, ports, '0');
      expect(seen.stdout, seen.stderr).toMatch(/create +passed[\s\S]*destroy +passed/);
      expect([exit, seen.machines, cloud.machines()]).toEqual([130, 2, 0]);
      expect(readdirSync(path.join(cwd, '.local/state/belt/driver-tests', driver))).toEqual([]);
    } finally {
      await cloud.close();
      rmSync(cwd, { recursive: true, force: true });
    }
  },
  600_000,
);
