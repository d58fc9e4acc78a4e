/** The portable mode, for macOS: one loopback address, `ps` in place of /proc, and stand-ins for GNU tools. */
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFileSync } from '../../src/files/atomic-file.ts';
import { renderShell } from '../../src/files/template.ts';

function ps(...words: string[]): string {
  const env = { PATH: process.env['PATH'], LC_ALL: 'C', TZ: 'UTC' };
  return execFileSync('ps', words, { env, encoding: 'latin1', maxBuffer: 256 * 1024 * 1024, timeout: 30_000 });
}

/** The start time of the first process, which changes with each boot. */
export const portableBootId = (): string => ps('-o', 'lstart=', '-p', '1').replaceAll(/\W/g, '');

interface ListedProcess {
  readonly machine: string;
  readonly pid: number;
  readonly state: string;
  readonly startTime: string;
}

/** Parses rows of user, process ID, state, start time, and the command followed by its environment. Pure. */
export function parseProcesses(listing: string, uid: number): ListedProcess[] {
  const row = /^ *(\d+) +(\d+) +(\S)\S* +(\w+ \w+ +\d+ [\d:]+ \d+) .* BELT_MACHINE=(l-[0-9a-f]{16})(?: |$)/gm;
  return [...listing.matchAll(row)].flatMap(([, user, pid, state = '', startTime = '', machine = '']) =>
    Number(user) === uid ? { machine, pid: Number(pid), state, startTime } : [],
  );
}

/** This user's processes that belong to a machine. */
export function listProcesses(): ListedProcess[] {
  const columns = ['uid=', 'pid=', 'stat=', 'lstart=', 'command='].flatMap((column) => ['-o', column]);
  return parseProcesses(ps(process.platform === 'darwin' ? '-axEww' : 'axeww', ...columns), process.getuid?.() ?? 0);
}

/** Writes the stand-ins, and returns the directory to put first on a machine's PATH. */
export function installTools(home: string): string {
  const folder = join(home, 'tools');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const script = renderShell('local-tools.sh', {
    node: process.execPath,
    path: process.env['PATH'] ?? '/usr/bin:/bin',
  });
  for (const name of ['flock', 'head', 'setsid', 'sha256sum', 'timeout']) {
    replaceFileSync(join(folder, name), script);
    chmodSync(join(folder, name), 0o700);
  }
  return folder;
}
