/** Runs command lines in this process, in a folder of their own, and keeps what they print. */
import { EventEmitter } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import type { Ports } from '../../src/workspace/workspace.ts';
import { run } from '../../src/cli/run.ts';
import { memoryDriver, MemoryCloud } from '../provision/memory-driver.ts';

export interface Result {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Stage extends Disposable {
  readonly folder: string;
  /** The directory in which commands run. Initially `folder`. */
  cwd: string;
  readonly cloud: MemoryCloud;
  readonly env: Record<string, string>;
  /** `now` of the lines; changes only when a test changes it. */
  nowMs: number;
  readonly stop: AbortController;
  /** What lines read from stdin. */
  stdin: string;
  /** What stderr is: a pipe where left out. */
  terminal: { readonly isTTY: boolean; readonly columns?: number } | undefined;
  /** What stdout is: a pipe where left out. */
  screen: { readonly isTTY: boolean; readonly columns?: number } | undefined;
  /** Progress of what ends sooner is not shown, milliseconds; a second where undefined. */
  showAfterMs: number | undefined;
  belt(...words: string[]): Promise<Result>;
}

/** A folder with nothing in it, and a cloud in memory behind the driver `local`, which other folders may share. */
export function stage(cloud = new MemoryCloud()): Stage {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-line-'));
  const made: Stage = {
    folder,
    cwd: folder,
    cloud,
    env: {},
    nowMs: Date.parse('2026-01-02T03:04:05Z'),
    stop: new AbortController(),
    stdin: '',
    terminal: undefined,
    screen: undefined,
    showAfterMs: undefined,
    async belt(...words) {
      const result = { stdout: '', stderr: '' };
      const to = (name: 'stdout' | 'stderr') =>
        Object.assign(new EventEmitter(), {
          ...(name === 'stderr' ? made.terminal : made.screen),
          write: (text: string | Uint8Array) =>
            void (result[name] += typeof text === 'string' ? text : Buffer.from(text).toString()),
        });
      const ports: Ports = {
        cwd: made.cwd,
        env: made.env,
        now: () => made.nowMs,
        signal: made.stop.signal,
        readStdin: () => Promise.resolve(made.stdin),
        drivers: { local: memoryDriver(cloud) },
      };
      const { showAfterMs } = made;
      const terminal = { stdout: to('stdout'), stderr: to('stderr'), stdin: null, showAfterMs };
      const exit = await run(words, terminal, ports, '0.0.0');
      return { exit, ...result };
    },
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  };
  return made;
}
