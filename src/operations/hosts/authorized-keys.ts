/** Reads and edits the authorized_keys files of machines, with one command for each machine. */
import { asRoot } from '../../bootstrap/login.ts';
import { within } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, type Outcome } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import { compressNames } from '../../range/compress.ts';
import type { MachineRecord } from '../../state/state.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import type { RemoteAccess } from '../../workspace/remote-access.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** As many as `belt exec` runs on. */
const CONCURRENCY = 50;
const TIMEOUT_MS = { connect: 10_000, machine: 90_000 } as const;
const OUTPUT_BYTES_MAX = 4 << 20;

/** A line of authorized_keys. */
export interface AuthorizedKey {
  readonly user: string;
  readonly file: string;
  /** The base64 part of the public key. */
  readonly blob: string;
  readonly options: string;
  readonly comment: string;
}

export interface MachineKeys {
  readonly keys: readonly AuthorizedKey[];
  /** The settings with which sshd accepts further keys, such as `trustedusercakeys /etc/ssh/ca.pub`. */
  readonly sources: readonly string[];
}

export interface KeyEdit {
  /** Adds the key `next` wherever one of `previous` is. */
  readonly follow?: { readonly previous: readonly string[]; readonly next: string };
  readonly remove?: readonly AuthorizedKey[];
  /** Whole lines for the file of belt's login. */
  readonly append?: readonly string[];
}

const KEY_LINE = /^(.*?)(?:^|\s)(?:ssh-|ecdsa-|sk-)\S+\s+(AAAA[A-Za-z0-9+/=]+)(?:\s+(.*))?$/;

/** The base64 part of an OpenSSH public key. */
export const blobOf = (publicKey: string): string => publicKey.trim().split(/\s+/)[1] ?? '';

/** Throws `remote_command` if the output is incomplete. Pure. */
export function parseKeys(output: string): MachineKeys {
  const keys: AuthorizedKey[] = [];
  const sources = new Set<string>();
  let place = { user: '', file: '' };

  for (const [, kind, rest = ''] of output.matchAll(/^belt: (\w+) ?([^\n]*)/gm)) {
    if (kind === 'end') return { keys, sources: [...sources] };
    if (kind === 'source') sources.add(rest);
    if (kind === 'file') place = { user: rest.split(' ')[0] ?? '', file: rest.slice(rest.indexOf(' ') + 1) };

    const [, options = '', blob, comment = ''] = (kind === 'key' && KEY_LINE.exec(rest.trim())) || [];
    if (blob !== undefined) keys.push({ ...place, blob, options, comment });
  }
  throw new BeltError('remote_command', "The login did not run belt's script");
}

/** A script for root, whose output {@link parseKeys} reads. */
export function keyScript({ sshUser }: MachineRecord, { follow, remove = [], append = [] }: KeyEdit = {}): string {
  return renderShell('system/ssh-key.sh', {
    login: sshUser,
    old: follow?.previous.join(' ') ?? '',
    new: follow?.next ?? '',
    remove: remove.map(({ user, blob }) => `${user}:${blob}`).join(' '),
    append: append.join('\n'),
  });
}

/** Applies the edit, and returns the keys afterwards. Throws `remote_command`, or as the login does. */
export async function editKeys(
  ws: Workspace,
  access: RemoteAccess,
  machine: MachineRecord,
  edit?: KeyEdit,
): Promise<MachineKeys> {
  const signal = within(TIMEOUT_MS.machine, ws.signal);
  await using connection = await access.connect(machine, signal, TIMEOUT_MS.connect);
  const options = { signal, maxOutputBytes: OUTPUT_BYTES_MAX };
  const { code, stdout, stderr } = await connection.exec(asRoot(machine, keyScript(machine, edit)), options);

  if (code === 0) return parseKeys(stdout);
  throw new BeltError('remote_command', quoteMachine(machine.name, stderr.trim().slice(-500) || `exit code ${code}`));
}

export async function onMachines<T>(
  ws: Workspace,
  title: string,
  machines: readonly MachineRecord[],
  act: (machine: MachineRecord) => Promise<T>,
): Promise<Outcome<T>[]> {
  const outcomes = await ws.during('check', title, machines.length, (report) =>
    runAll(machines, act, {
      limit: CONCURRENCY,
      signal: ws.signal,
      nameOf: ({ name }) => name,
      onDone: (_outcome, done, failed) => report({ done, failed }),
    }),
  );
  ws.signal.throwIfAborted();
  return outcomes;
}

/** The machines that failed, with the first reason. Null if there are none. */
export function describeFailures(outcomes: readonly Outcome<unknown>[]): string | null {
  const failed = outcomes.filter((outcome) => !outcome.ok);
  if (failed[0] === undefined) return null;
  return `${compressNames(failed.map(({ name }) => name))}: ${failed[0].error.message}`;
}
