/** Runs and times commands in a session of the network lab. */
import path from 'node:path';

import { quoted } from '../../src/hint.ts';
import { BELT, type LabSession } from '../../test/lab/session.ts';
import type { Timing } from '../cluster/project.ts';
import type { Commands } from '../cluster/restore-data.ts';

const TIMEOUT_MS = 1_200_000;
/** Prefixes each line with the seconds since `$began`, which is in microseconds. */
const TIMESTAMPS = `while IFS= read -r line; do
  printf '%6s %s\\n' "$(( (\${EPOCHREALTIME/./} - began) / 1000000 ))" "$line"; done`;

type Env = Readonly<Record<string, string>>;

export class LabCommands implements Commands {
  readonly folder: string;
  readonly #session: LabSession;
  readonly #env: Env;

  constructor(session: LabSession, registry: string) {
    this.folder = session.folder;
    this.#session = session;
    const { DOCKER_HOST = '', BELT_DEBUG = '' } = process.env;
    this.#env = {
      PATH: `${path.dirname(BELT)}:${session.env['PATH']}`,
      DOCKER_HOST,
      BELT_DEBUG,
      npm_config_registry: registry,
    };
  }

  run(program: string, args: readonly string[], env: Env = {}): Promise<string> {
    return this.#shell([program, ...args].map(quoted).join(' '), env);
  }

  belt(...args: string[]): Promise<string> {
    return this.run('belt', args);
  }

  time(...args: string[]): Promise<Timing> {
    return this.timeShell(['belt', ...args].map(quoted).join(' '));
  }

  /** `BENCH_LOG=1` prints the output with the time of each line. */
  async timeShell(line: string): Promise<Timing> {
    const start = performance.now();
    const log = await this.#shell(`set -o pipefail; began=\${EPOCHREALTIME/./}; { ${line}; } 2>&1 | ${TIMESTAMPS}`);
    const seconds = (performance.now() - start) / 1000;
    if (process.env['BENCH_LOG']) console.log(`$ ${line}\n${log}`);
    return { seconds };
  }

  async #shell(line: string, env: Env = {}): Promise<string> {
    const { code, stdout, stderr } = await this.#session.shell(line, { ...this.#env, ...env }, TIMEOUT_MS);
    if (code !== 0) throw new Error(`${line} exited with ${code}:\n${stdout}${stderr}`);
    return stdout;
  }
}
