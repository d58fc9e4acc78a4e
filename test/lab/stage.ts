/** A user's session in the lab: runs shell commands in a dedicated folder with a cloud's configuration. */
import { chownSync, copyFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { commandLine } from '../clouds/command-line.ts';
import { type Said, sh } from '../e2e/stage.ts';
import type { Lab } from './lab.ts';

export const BELT = process.env['BELT'] ?? fileURLToPath(new URL('../../bin/belt', import.meta.url));
/** Command timeout in ms. */
const LINE_MS = 400_000;
/** Debian's user `nobody`. */
const NOBODY = 65_534;

/** The configuration and environment that connect belt to a scenario's clouds. */
export interface Setting {
  readonly config: string;
  readonly env: Readonly<Record<string, string>>;
  /** Additional files in the project folder. */
  readonly files?: Readonly<Record<string, string>>;
  /** Deletes the firewall rules for a port, as if from the cloud console. */
  readonly closePort?: (port: number) => void;
  /** Stops, starts or terminates one or all machines from the cloud console, outside belt. */
  readonly turn?: (to: 'running' | 'stopped' | 'terminated', only?: string) => void;
  /** Destroys the machine of this name at the cloud's console. */
  readonly destroy?: (name: string) => void;
  /** From now on the cloud allows only what this output of `belt keep --policy` grants. */
  readonly enforce?: (policy: string) => void;
  /** Stops the cloud's API server. */
  close(): Promise<void>;
}

export class Stage {
  readonly lab: Lab;
  readonly setting: Setting;
  readonly folder: string;
  readonly env: Readonly<Record<string, string>>;
  /** Logs commands and their output. */
  readonly #log: (text: string) => void;
  readonly #line: ReturnType<typeof commandLine>;
  /** The UID that runs the commands, or null for root. */
  readonly #user: number | null;

  constructor(lab: Lab, setting: Setting, log: (text: string) => void = console.log, user: number | null = null) {
    const { config, env, files = {} } = setting;
    this.lab = lab;
    this.setting = setting;
    this.#log = log;
    this.#user = user;
    this.#line = commandLine(config, { ...env, DOCKER_API_VERSION: '1.41', SHELL: '/bin/bash' });
    this.folder = this.#line.folder;
    this.env = this.#line.env;
    for (const [name, text] of Object.entries(files))
      writeFileSync(path.join(this.folder, name), text, { mode: 0o600 });
    if (user !== null) chownSync(this.folder, user, user);
  }

  /** Returns a session for another user, who has only the cloud credentials and copies of these files. */
  elsewhere(files: readonly string[]): Stage {
    const stage = new Stage(this.lab, { ...this.setting, config: '', files: {} }, this.#log, NOBODY);
    for (const name of files) {
      const copy = path.join(stage.folder, name);
      copyFileSync(path.join(this.folder, name), copy);
      chownSync(copy, NOBODY, NOBODY);
    }
    return stage;
  }

  /** Runs a shell command in the session's folder. A file named `hosts` there is mounted over /etc/hosts. */
  shell(line: string, more: Readonly<Record<string, string>> = {}): Promise<Said> {
    const options = { cwd: this.folder, env: { ...this.env, ...more }, timeoutMs: LINE_MS };
    if (this.#user !== null) {
      const [user, group] = [`--reuid=${this.#user}`, `--regid=${this.#user}`];
      return sh('setpriv', [user, group, '--clear-groups', 'bash', '-c', line], options);
    }
    if (this.setting.files?.['hosts'] === undefined) return sh('bash', ['-c', line], options);
    const mounted = `mount --bind hosts /etc/hosts && ${line}`;
    return sh('unshare', ['--mount', 'bash', '-c', mounted], options);
  }

  /** Runs a shell command and throws if it fails. */
  async typed(line: string): Promise<void> {
    const output = await this.shell(line);
    this.#log(`$ ${line}   exit ${output.code}\n${output.stdout}${output.stderr}`.trimEnd());
    if (output.code !== 0) throw new Error(`${line}: exit ${output.code}: ${output.stderr.trim()}`);
  }

  /** Logs a comment between commands. */
  say(text: string): void {
    this.#log(`# ${text}`);
  }

  /** Runs a belt command without logging it or checking its exit code. */
  quietly(line: string, more: Readonly<Record<string, string>> = {}): Promise<Said> {
    return this.shell(`"${BELT}" ${line}`, more);
  }

  /** Runs and logs a belt command without checking its exit code. */
  async tried(line: string, more: Readonly<Record<string, string>> = {}): Promise<Said> {
    const began = performance.now();
    const output = await this.quietly(line, more);
    const seconds = ((performance.now() - began) / 1000).toFixed(1);
    this.#log(`$ belt ${line}   exit ${output.code}, ${seconds} s\n${output.stdout}${output.stderr}`.trimEnd());
    return output;
  }

  /** Runs a belt command and returns its stdout. Throws if it fails. */
  async belt(line: string, more: Readonly<Record<string, string>> = {}): Promise<string> {
    const output = await this.tried(line, more);
    if (output.code !== 0) throw new Error(`belt ${line}: exit ${output.code}: ${output.stderr.trim()}`);
    return output.stdout;
  }

  /** Names of the machines. */
  async nodes(): Promise<string[]> {
    const { stdout } = await this.quietly('ls --json');
    return (JSON.parse(stdout) as { name: string }[]).map(({ name }) => name);
  }

  /** Removes the folder. */
  close(): void {
    this.#line.remove();
  }
}
