/** The package as a user installs it, and its commands in a session of the network lab. */
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { quoted } from '../../src/hint.ts';
import { installPackage, startRegistry, usePackage } from '../../test/e2e/installed-package.ts';
import { sh } from '../../test/e2e/stage.ts';
import type { LabSession } from '../../test/lab/session.ts';
import type { Timing } from '../cluster/project.ts';
import type { Commands } from '../cluster/restore-data.ts';

const TIMEOUT_MS = 1_200_000;
/** Prefixes each line with the seconds since `$began`, which is in microseconds. */
const TIMESTAMPS = `while IFS= read -r line; do
  printf '%6s %s\\n' "$(( (\${EPOCHREALTIME/./} - began) / 1000000 ))" "$line"; done`;

type Env = Readonly<Record<string, string>>;

export interface InstalledPackage extends Disposable {
  readonly folder: string;
  readonly program: string;
  /** Puts its `belt` on the PATH. */
  readonly env: Env;
}

/** With `keepIn`, the package stays in that folder, and one that is there already is used as it is. */
export async function install(keepIn: string | undefined): Promise<InstalledPackage> {
  const home = keepIn === undefined ? mkdtempSync(path.join(tmpdir(), 'belt-bench-package-')) : path.resolve(keepIn);
  mkdirSync(home, { recursive: true });
  if (keepIn === undefined) process.once('exit', () => rmSync(home, { recursive: true, force: true }));

  const registry = await startRegistry();
  const all = { ...process.env, HOME: home } as Record<string, string>;
  const shell = (line: string) => sh('bash', ['-c', line], { cwd: home, env: all, timeoutMs: TIMEOUT_MS });
  const session = { folder: home, env: all, shell, program: '' };
  const isInstalled = existsSync(path.join(home, 'prefix/bin/belt'));
  const folder = isInstalled ? usePackage(session, registry) : await installPackage(session, registry);

  // The sessions keep the tests' cache, so that no timed command compresses the servers' runtime.
  const env = Object.entries(all).filter(([name]) => /^(PATH|DOCKER_HOST|BELT_DEBUG|npm_config_.*)$/.test(name));
  return { folder, program: session.program, env: Object.fromEntries(env), [Symbol.dispose]: registry.close };
}

export class LabCommands implements Commands {
  readonly folder: string;
  readonly #session: LabSession;
  readonly #env: Env;

  constructor(session: LabSession, { env }: InstalledPackage) {
    this.folder = session.folder;
    this.#session = session;
    this.#env = env;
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
