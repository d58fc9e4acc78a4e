/**
 * First contact where the cloud takes user data: a throw-away host key put on the machines of one order, believed once,
 * and replaced by a key that each machine makes itself. A run after one that died in between finds either key pinned
 * and goes on.
 */
import { BeltError, cmd } from '../errors.ts';
import type { HostKeyRecord } from '../state/state.ts';
import type { SshConnection } from '../ssh/client.ts';
import { parseHostKey } from '../ssh/host-key.ts';
import { INJECTED_COMMENT } from '../ssh/key-pair.ts';
import { type Login, openShell, type Streams } from './login.ts';
import { renderShell } from '../files/template.ts';

/** How long making a key may take on a machine that has just booted, milliseconds. */
const KEY_MS = 60_000;
const FOLDER = '/etc/ssh';
/** Only the listener reads its keys again; the connection that asks for it lives on. */
const RELOAD =
  'if command -v systemctl >/dev/null; then systemctl reload ssh 2>/dev/null || systemctl reload sshd; else kill -HUP "$(cat /run/sshd.pid)"; fi';

export interface OwnKeyOrder {
  readonly machine: Login;
  /** The connection that the throw-away key vouched for. */
  readonly connection: Streams;
  readonly signal: AbortSignal;
  readonly injected: readonly string[];
  /** Puts the record on disk. */
  readonly pin: (record: HostKeyRecord) => Promise<void>;
  readonly now: () => number;
  /** Where sshd keeps its keys and how it is told of new ones; for tests. */
  readonly place?: { readonly folder: string; readonly reload: string };
}

/**
 * Has the machine make a host key of its own, pins it beside the throw-away one, puts it in place, and pins it alone.
 * Throws `remote_command`, `no_shell`, `no_root`.
 */
export async function takeOwnKey(order: OwnKeyOrder): Promise<void> {
  const { machine, connection, injected, pin, signal } = order;
  const { folder, reload } = order.place ?? { folder: FOLDER, reload: RELOAD };
  const conversation = await openShell(connection, machine, signal);
  const run = async (act: 'make' | 'swap'): Promise<string> => {
    await conversation.send(renderShell('bootstrap/host-key.sh', { folder, act, reload }));
    const said = await conversation.hear(KEY_MS, signal);
    if (typeof said !== 'string' && said.word === 'key') return said.rest;
    const why = said === 'quiet' ? `timed out after ${KEY_MS / 1000}s` : (await conversation.lastWords()).stderr;
    throw new BeltError(
      'remote_command',
      `Failed to generate a new host key on ${machine.name}: ${why.trim().split('\n').at(-1) || 'no reason given'}`,
      { machine: machine.name, hint: cmd`belt bootstrap ${machine.name}` },
    );
  };
  try {
    const own = parseHostKey((await run('make')).trim()).openssh;
    const pinnedAt = new Date(order.now()).toISOString();
    await pin({
      keys: [own, ...injected.filter((key) => parseHostKey(key).openssh !== own)],
      source: 'injected',
      pinnedAt,
    });
    await run('swap');
    await pin({ keys: [own], source: 'bootstrap', pinnedAt });
  } finally {
    conversation.close();
  }
}

/** Whether the machine has the temporary host key of its user data. cloud-init installs it with its comment. */
export async function hasInjectedKey(connection: SshConnection, signal: AbortSignal): Promise<boolean> {
  const { stdout } = await connection.exec(`cat ${FOLDER}/ssh_host_ed25519_key.pub`, { signal, timeoutMs: KEY_MS });
  return stdout.split('\n').some((line) => line.trim().endsWith(` ${INJECTED_COMMENT}`));
}
