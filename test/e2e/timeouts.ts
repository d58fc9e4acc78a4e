/** Finds the timeouts that a command reaches, including those that a retry hides. It requires no clock. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

const PRELOAD = path.join(import.meta.dirname, 'record-timeouts.cjs');

/** `run` starts the command with the additional variables. An earlier release reports no timeouts. */
export async function withTimeouts<T>(
  run: (variables: Record<string, string>) => Promise<T>,
  { NODE_OPTIONS = '' }: NodeJS.ProcessEnv,
): Promise<{ readonly result: T; readonly timeouts: string[] }> {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-timeouts-'));
  const file = path.join(folder, 'timeouts');
  writeFileSync(file, '');
  try {
    const result = await run({
      TIMEOUTS_FILE: file,
      NODE_OPTIONS: `${NODE_OPTIONS} --require ${JSON.stringify(PRELOAD)}`,
    });
    return { result, timeouts: readFileSync(file, 'utf8').split('\n').slice(0, -1) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
