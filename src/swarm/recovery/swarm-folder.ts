/** Copies Docker's swarm directory from a running manager and installs it on a new one, over SSH. */
import { hash } from 'node:crypto';

import { asRoot } from '../../bootstrap/login.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { requireCidr } from '../../net/cidr.ts';
import { pinConstraint } from '../../planning/volumes/pin-label.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import { STOPPED_LABEL, type Stopped } from '../../planning/volumes/stopped.ts';
import { LEAD_IN, pastLeadIn } from '../../quote.ts';
import type { SshConnection } from '../../ssh/client.ts';
import { type FolderCopy, readFolderCopy } from './encrypted-archive.ts';
import { readTemplate, renderShell } from '../../files/template.ts';

/** Timeouts for copying and installing the directory, in ms. */
const TIMEOUT_MS = { copy: 300_000, put: 300_000 } as const;
/** The limit on the text-encoded archive, which allows 300 MB of compressed data. */
const BYTES_MAX = 400 * 1024 * 1024;

/** The script's exit code if the directory is too large to copy while the engine is frozen. */
const TOO_LARGE = 3;

/** Copies the directory while the engine is frozen, or stopped if `cold`. Throws `engine` if the script fails. */
export async function copySwarm(
  connection: SshConnection,
  machine: Machine,
  { cold, signal }: { readonly cold: boolean; readonly signal: AbortSignal },
): Promise<FolderCopy> {
  const command = asRoot(machine, `BELT_COLD=${cold ? 'yes' : ''}\n${renderShell('engine/copy-swarm.sh')}`);
  const limits = { signal, timeoutMs: TIMEOUT_MS.copy, maxOutputBytes: BYTES_MAX };
  const { code, stdout, stderr } = await connection.exec(command, limits);
  const copy = code === 0 ? readFolderCopy(stdout) : null;
  if (copy === null) {
    const hint = code === TOO_LARGE ? cmd`belt backup create --cold` : undefined;
    throw scriptError(machine, "copy Docker's Swarm state", stderr, hint);
  }
  return copy;
}

export interface InstallOptions {
  /** As .tar.gz. */
  readonly folder: Uint8Array;
  /** The address that the manager advertised, which this machine now has. */
  readonly address: string;
  /** The manager had another address than `address`. */
  readonly isMoved?: boolean;
  /** The mesh subnet, if the address is in it. Null if it is the machine's own address. */
  readonly subnet?: string | null;
  /** The Docker IDs of permanently lost nodes. */
  readonly gone: readonly string[];
  /** The copies that may be outdated. The services that are pinned to them are stopped at once. */
  readonly doubtful?: readonly VolumeCopy[];
}

/** The script is one argument, which Linux limits. The restore stops any further services a moment later. */
const STOPS_MAX = 100;

function stopLine({ volume, node }: VolumeCopy): string {
  const record: Stopped = { version: 1, replicas: 1, from: null, awaits: [{ volume, node }] };
  return `${pinConstraint(volume)} ${STOPPED_LABEL}=${JSON.stringify(record)}`;
}

/**
 * Starts Docker's swarm from the directory, with this machine drained as the only manager and with new join tokens.
 * Returns the Docker IDs of its nodes. Idempotent. Throws `engine` if the script fails.
 */
export async function putSwarm(
  connection: SshConnection,
  machine: Machine,
  { folder, address, subnet = null, gone, isMoved = false, doubtful = [] }: InstallOptions,
  signal: AbortSignal,
): Promise<string[]> {
  const name = hash('sha256', folder).slice(0, 32);
  const mesh = subnet === null ? '' : `${address}/${requireCidr(subnet).prefix}`;
  const readdress = isMoved ? readTemplate('engine/readdress.mjs') : '';
  const stops = doubtful.slice(0, STOPS_MAX).map(stopLine).join('\n');
  const variables = { name, address, mesh, readdress, stops };
  const script = renderShell('engine/swarm-address.sh') + renderShell('engine/put-swarm.sh', variables);

  const command = asRoot(machine, pastLeadIn(script));
  const stdin = Buffer.concat([Buffer.from(`${LEAD_IN}${gone.join(' ')}\n`), folder]);
  const { code, stdout, stderr } = await connection.exec(command, { stdin, signal, timeoutMs: TIMEOUT_MS.put });
  if (code !== 0) throw scriptError(machine, "restore Docker's Swarm state", stderr);
  return stdout.split('\n').filter((line) => /^[a-z0-9]{20,40}$/.test(line));
}

/**
 * Restarts Docker's swarm from this machine's own directory, as the only manager, if its certificate expired while it
 * was off. Otherwise does nothing. Idempotent. Throws `engine` if the script fails.
 */
export async function recoverExpiredSwarm(
  connection: SshConnection,
  machine: Machine,
  signal: AbortSignal,
): Promise<void> {
  const command = asRoot(machine, renderShell('engine/revive-swarm.sh'));
  const { code, stderr } = await connection.exec(command, { signal, timeoutMs: TIMEOUT_MS.put });
  if (code !== 0) throw scriptError(machine, "recover Docker's Swarm state", stderr);
}

function scriptError(
  { name }: Machine,
  what: string,
  stderr: string,
  hint = cmd`belt logs --unit engine ${name}`,
): BeltError {
  const why = stderr.trim().split('\n').slice(-2).join('; ') || 'no reason given';
  return new BeltError('engine', `Failed to ${what} on ${name}: ${why}`, { machine: name, hint });
}
