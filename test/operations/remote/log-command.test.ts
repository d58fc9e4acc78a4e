/** The shell command that prints a machine's log. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { logCommand, type LogQuery } from '../../../src/operations/remote/log-command.ts';

const QUERY: LogQuery = { machine: 'node1', unit: 'agent', lines: 5, follow: false, sinceSeconds: null };

test.each<[Partial<LogQuery>, boolean, string]>([
  [{}, false, 'exec journalctl --no-pager -o short-iso -u belt-agent -n 5'],
  [{ unit: 'engine', follow: true }, true, 'exec sudo -n journalctl --no-pager -o short-iso -u docker -n 5 -f'],
  [
    { unit: 'ssh@1', sinceSeconds: 60 },
    false,
    "exec journalctl --no-pager -o short-iso -u ssh@1 --since '60 seconds ago'",
  ],
])('%j', (change, sudo, command) => {
  const [check, logCommandText] = logCommand({ ...QUERY, ...change }, { isFolder: false, sudo }).split('exit 1; }; ');
  expect(check).toMatch(/^systemctl cat (belt-agent|docker|ssh@1) >/);
  expect(logCommandText).toBe(command);
});

test.each<[Partial<LogQuery>, boolean, string]>([
  [{}, true, 'belt: node1 has no agent yet\nnext: belt bootstrap node1\n'],
  [{}, false, 'belt: node1 has no agent yet\nnext: belt bootstrap node1\n'],
  [{ unit: 'sssh' }, false, 'belt: node1 has no unit sssh\nnext: belt logs node1\n'],
])('reports a missing log: %j, folder-based machine: %s', (change, isFolder, expected) => {
  const command = logCommand({ ...QUERY, ...change }, { isFolder, sudo: false });
  const env = { PATH: process.env['PATH'], BELT_ROOT: '/nowhere' };
  const { status, stdout, stderr } = spawnSync('sh', ['-c', command], { env, encoding: 'utf8' });
  expect([status, stdout, stderr]).toEqual([1, '', expected]);
});

test('filters the log file of a folder-based machine by line count and by time', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'belt-log-'));
  mkdirSync(path.join(root, 'var/log'), { recursive: true });
  const lines = [`${new Date(Date.now() - 3_600_000).toISOString()} old`, `${new Date().toISOString()} new`];
  writeFileSync(path.join(root, 'var/log/belt-agent.log'), `${lines.join('\n')}\n`);
  const run = (query: Partial<LogQuery>): string =>
    execFileSync('sh', ['-c', logCommand({ ...QUERY, ...query }, { isFolder: true, sudo: false })], {
      env: { ...process.env, BELT_ROOT: root },
    }).toString();
  expect(run({ lines: 1 })).toBe(`${lines[1]}\n`);
  expect(run({ sinceSeconds: 600 })).toBe(`${lines[1]}\n`);
  expect(run({})).toBe(`${lines.join('\n')}\n`);
  rmSync(root, { recursive: true });
});
