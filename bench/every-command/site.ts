/** A project folder in which commands and library functions are timed. */
import { mkdirSync, mkdtempDisposableSync, realpathSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

import { splitLine } from '../../src/cli/args/split.ts';
import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { commandLine } from '../../test/clouds/command-line.ts';
import { belt, measureAttempt, PROGRAM } from '../lines/measure-command.ts';

export const LIBRARY = pathToFileURL(path.join(path.dirname(realpathSync(PROGRAM)), 'lib/library.js')).href;
const TIMEOUT_MS = 300_000;

/** Calls one library function, and confirms its prompts. */
const CALL = `
  const [library, name, args] = process.argv.slice(1);
  const place = { listener: { ask: async () => true } };
  console.log(JSON.stringify(await (await import(library))[name](place, ...JSON.parse(args))));`;

export interface Timing {
  /** The command's path, or the function's name. Null for a step that only prepares another. */
  readonly name: string | null;
  readonly title: string;
  readonly wallMs: number;
  readonly cpuMs: number;
  readonly failed: boolean;
  readonly stderr: string;
}

interface StepOptions {
  /** Arguments that contain spaces. */
  readonly args?: readonly string[];
  /** The exit codes that count as success. Default: 0. */
  readonly exits?: readonly number[];
  /** The command runs until it is interrupted, so it is timed until its first output. */
  readonly serves?: boolean;
  /** The name of another project to run in. */
  readonly folder?: string;
}

/** Each step resolves with its stdout. A failure is recorded, and does not reject. */
export class Site {
  readonly #project = commandLine('', { BELT_DEBUG: '1', BELT_RESTIC_MIRROR: 'http://127.0.0.1:9' });
  readonly folder = this.#project.folder;
  readonly env = this.#project.env;
  /** Is disposed after the clusters. */
  readonly cleanup = new DisposableStack();
  readonly otherProjects = this.cleanup.use(mkdtempDisposableSync(path.join(tmpdir(), 'belt-bench-projects-'))).path;
  record: (timing: Timing) => void;

  constructor(record: (timing: Timing) => void) {
    this.record = record;
  }

  /** Times a command. */
  belt(command: string, options: StepOptions = {}): Promise<string> {
    const args = [...command.split(' '), ...(options.args ?? [])];
    return this.#run(splitLine(args, ALL_COMMANDS).entry?.path ?? command, command, belt('--yes', ...args), options);
  }

  /** Times a library function in a new process, including its import. */
  call(name: string, ...args: unknown[]): Promise<string> {
    const argv = [process.execPath, '--input-type=module', '--eval', CALL, LIBRARY, name, JSON.stringify(args)];
    return this.#run(name, `${name}()`, argv, {});
  }

  /** Runs a command that gets no row. */
  prepare(command: string, options: StepOptions = {}): Promise<string> {
    return this.#run(null, command, belt('--yes', ...command.split(' '), ...(options.args ?? [])), options);
  }

  /** Writes an object as JSON, which is also YAML. */
  write(name: string, content: string | object, mode = 0o600): void {
    const file = path.join(this.folder, name);
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content, null, 2), { mode });
  }

  /** Destroys the clusters that a failed step has left, and removes the folder. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { stdout } = await this.#project.belt('cluster', 'ls', '-q');
    for (const cluster of stdout.split('\n').filter(Boolean))
      await this.#project.belt('cluster', 'rm', cluster, '--yes', '--force', '--disks=remove', '--snapshots=remove');
    this.#project.remove();
    this.cleanup.dispose();
  }

  async #run(name: string | null, title: string, argv: readonly string[], options: StepOptions): Promise<string> {
    const { serves = false, exits = serves ? [0, 130] : [0], folder } = options;
    const cwd = folder === undefined ? this.folder : path.join(this.otherProjects, folder);
    mkdirSync(cwd, { recursive: true });

    const result = await measureAttempt(argv, { cwd, env: this.env, serves, timeout: TIMEOUT_MS });
    const { wallMs, cpuMs, stderr, exit, stdout } = result;
    const failed = exit === null || !exits.includes(exit) || wallMs >= TIMEOUT_MS;
    this.record({ name, title, wallMs, cpuMs, failed, stderr });
    return stdout;
  }
}

/** The first match in a step's output. If the step has failed, the placeholder makes the next one fail too. */
export const find = (pattern: RegExp, output: string): string => pattern.exec(output)?.[0] ?? 'missing';
