/** Installs the CA on a swarm's first manager. */
import type { Conversation } from '../../bootstrap/conversation.ts';
import { openShell } from '../../bootstrap/login.ts';
import { renderShell } from '../../files/template.ts';
import { exportKey } from '../../certs/authority.ts';
import { BeltError } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { SshConnection } from '../../ssh/client.ts';
import type { SwarmAccess } from './access.ts';

/** The timeout for the agent to store the CA, in ms. */
const CA_MS = 30_000;

/** A verified SSH login that opens in the background, because it takes many round trips. Only `install` sends a secret. */
export class AuthorityInstaller implements AsyncDisposable {
  readonly #access: SwarmAccess;
  readonly #machine: Machine;
  readonly #stop = new AbortController();
  readonly #shell: Promise<Conversation>;
  #connection: SshConnection | undefined;
  #closed: Promise<void> | undefined;

  constructor(access: SwarmAccess, machine: Machine) {
    this.#access = access;
    this.#machine = machine;
    this.#shell = this.#logIn(AbortSignal.any([access.signal, this.#stop.signal]));
    // `install` reports a failed login.
    this.#shell.catch(() => undefined);
  }

  /** Sends the CA's key on stdin, and starts to log out. Rejects with the login's error, or with `remote_command`. */
  async install(): Promise<void> {
    const { authority, signal } = this.#access;
    const { name } = this.#machine;
    const shell = await this.#shell;

    const secret = Buffer.from(JSON.stringify({ certificate: authority.certificate, key: exportKey(authority) }));
    await shell.send(renderShell('bootstrap/install-ca.sh', { length: secret.length }), [secret]);
    const reply = await shell.hear(CA_MS, signal);
    if (typeof reply !== 'string' && reply.word === 'taken') return void this.#close();

    const { stderr } = await shell.lastWords();
    const fallback = reply === 'quiet' ? `timed out after ${CA_MS / 1_000}s` : 'no reason given';
    throw new BeltError(
      'remote_command',
      `Failed to install the CA certificate on ${name}: ${stderr.trim().split('\n').at(-1) || fallback}`,
      { machine: name, hint: { rerun: true } },
    );
  }

  /** Cancels the login if it is still opening. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#shell.catch(() => undefined);
    await this.#close();
  }

  #close(): Promise<void> | undefined {
    this.#closed ??= this.#connection?.close();
    return this.#closed;
  }

  async #logIn(signal: AbortSignal): Promise<Conversation> {
    this.#connection = await this.#access.connections.connect(this.#machine, signal);
    return openShell(this.#connection, this.#machine, signal);
  }
}

/** Logs in to the machine and installs the CA. Rejects as {@link AuthorityInstaller.install} does. */
export async function handOverAuthority(access: SwarmAccess, machine: Machine): Promise<void> {
  await using installer = new AuthorityInstaller(access, machine);
  await installer.install();
}
