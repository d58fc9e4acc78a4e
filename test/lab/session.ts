/** A user's session in the lab: runs shell commands in a dedicated folder with a cloud's configuration. */
import { chownSync, copyFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { commandLine } from '../clouds/command-line.ts';
import { type Said, sh } from '../e2e/stage.ts';
import type { Lab } from './lab.ts';
import { OWN_MACHINES } from '../shared-cache.ts';
import { OUTSIDER } from './model.ts';

export const BELT = process.env['BELT'] ?? fileURLToPath(new URL('../../bin/belt', import.meta.url));
/** Command timeout in ms. */
const COMMAND_TIMEOUT_MS = 900_000;
/** The port at which a scenario may serve `echo.ts`, which reports the operator's address. */
export const ECHO_PORT = 8080;
/** Debian's user `nobody`. */
const NOBODY = 65_534;

/** The configuration and environment that connect belt to a scenario's clouds. */
export interface CloudSetup {
  readonly config: string;
  readonly env: Readonly<Record<string, string>>;
  /** Additional files in the project folder. */
  readonly files?: Readonly<Record<string, string>>;
  /** Deletes the firewall rules for a port, as if from the cloud console. */
  readonly closePort?: (port: number) => void;
  /** Stops, starts or terminates one or all machines from the cloud console, outside belt. */
  readonly setState?: (to: 'running' | 'stopped' | 'terminated', only?: string) => void;
  /** Destroys the machine of this name at the cloud's console. */
  readonly destroy?: (name: string) => void;
  /** Makes a region's API hang. Returns the function that ends the outage. */
  readonly failRegion?: (region: string) => () => void;
  /** Sells out the types of the existing machines. Returns the function that ends the shortage. */
  readonly sellOut?: () => () => void;
  /** From now on the cloud allows only what this output of `belt controller policy` grants. */
  readonly enforce?: (policy: string) => void;
  /** Stops the cloud's API server. */
  close(): Promise<void>;
}

export class LabSession {
  readonly lab: Lab;
  readonly setup: CloudSetup;
  readonly folder: string;
  readonly env: Readonly<Record<string, string>>;
  /** The executable. A test of an upgrade starts with an earlier release. */
  program = BELT;
  /** Logs commands and their output. */
  readonly #log: (text: string) => void;
  readonly #cli: ReturnType<typeof commandLine>;
  /** The UID that runs the commands, or null for root. */
  readonly #user: number | null;

  constructor(lab: Lab, setup: CloudSetup, log: (text: string) => void = console.log, user: number | null = null) {
    const { config, env, files = {} } = setup;
    this.lab = lab;
    this.setup = setup;
    this.#log = log;
    this.#user = user;
    this.#cli = commandLine(config, {
      BELT_ADDRESS_ECHO: `http://${OUTSIDER}:${ECHO_PORT}/`,
      ...env,
      ...OWN_MACHINES,
      DOCKER_API_VERSION: '1.41',
      SHELL: '/bin/bash',
    });
    this.folder = this.#cli.folder;
    // Another user cannot write to the tests' shared cache.
    this.env = user === null ? this.#cli.env : { ...this.#cli.env, XDG_CACHE_HOME: path.join(this.folder, '.cache') };
    for (const [name, text] of Object.entries(files))
      writeFileSync(path.join(this.folder, name), text, { mode: 0o600 });
    if (user !== null) chownSync(this.folder, user, user);
  }

  /** Returns a session for another user, who has only the cloud credentials and copies of these files. */
  asAnotherUser(files: readonly string[]): LabSession {
    const session = new LabSession(this.lab, { ...this.setup, config: '', files: {} }, this.#log, NOBODY);
    for (const name of files) {
      const copy = path.join(session.folder, name);
      copyFileSync(path.join(this.folder, name), copy);
      chownSync(copy, NOBODY, NOBODY);
    }
    return session;
  }

  /** Runs a shell command in the session's folder. A file named `hosts` there is mounted over /etc/hosts. */
  shell(command: string, more: Readonly<Record<string, string>> = {}, timeoutMs = COMMAND_TIMEOUT_MS): Promise<Said> {
    const options = { cwd: this.folder, env: { ...this.env, ...more }, timeoutMs };
    if (this.#user !== null) {
      const [user, group] = [`--reuid=${this.#user}`, `--regid=${this.#user}`];
      return sh('setpriv', [user, group, '--clear-groups', 'bash', '-c', command], options);
    }
    if (this.setup.files?.['hosts'] === undefined) return sh('bash', ['-c', command], options);
    const mounted = `mount --bind hosts /etc/hosts && ${command}`;
    return sh('unshare', ['--mount', 'bash', '-c', mounted], options);
  }

  /** Runs a shell command and throws if it fails. */
  async runShell(command: string): Promise<void> {
    const output = await this.shell(command);
    this.#log(`$ ${command}   exit ${output.code}\n${output.stdout}${output.stderr}`.trimEnd());
    if (output.code !== 0) throw new Error(`${command}: exit ${output.code}: ${output.stderr.trim()}`);
  }

  /** Logs a comment between commands. */
  comment(text: string): void {
    this.#log(`# ${text}`);
  }

  /** Runs a belt command without logging it or checking its exit code. */
  beltQuietly(command: string, more: Readonly<Record<string, string>> = {}): Promise<Said> {
    return this.shell(`"${this.program}" ${command}`, more);
  }

  /** Runs and logs a belt command without checking its exit code. */
  async tryBelt(command: string, more: Readonly<Record<string, string>> = {}): Promise<Said> {
    const startedAt = performance.now();
    const output = await this.beltQuietly(command, more);
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    this.#log(`$ belt ${command}   exit ${output.code}, ${seconds} s\n${output.stdout}${output.stderr}`.trimEnd());
    return output;
  }

  /** Runs a belt command and returns its stdout. Throws if it fails. */
  async belt(command: string, more: Readonly<Record<string, string>> = {}): Promise<string> {
    const output = await this.tryBelt(command, more);
    if (output.code !== 0) throw new Error(`belt ${command}: exit ${output.code}: ${output.stderr.trim()}`);
    return output.stdout;
  }

  /** Names of the machines. */
  async nodes(): Promise<string[]> {
    const { stdout } = await this.beltQuietly('ls --json');
    return (JSON.parse(stdout) as { name: string }[]).map(({ name }) => name);
  }

  /** Removes the folder. */
  close(): void {
    this.#cli.remove();
  }
}
