/** Runs the simulator from a test. It needs its own process, because it replaces the clock and the file system. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const MAIN = fileURLToPath(new URL('main.ts', import.meta.url));

/** Resolves with the summary that `--json` prints, also if a history failed. */
export function launch(...args) {
  return new Promise((resolve, reject) => {
    const words = ['--max-semi-space-size=64', MAIN, '--json', ...args];
    execFile(process.execPath, words, { maxBuffer: 2 ** 26 }, (error, stdout) =>
      stdout === '' ? reject(error) : resolve(JSON.parse(stdout)),
    );
  });
}

export const reportsOf = ({ failures }) => failures.map(({ report }) => report).join('\n\n');
