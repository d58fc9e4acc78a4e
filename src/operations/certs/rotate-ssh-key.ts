/**
 * Replaces the cluster's SSH key. The next key waits in `ssh_key.new` until the running machines have accepted a login
 * with it. The previous keys stay in `ssh_key.old` until every machine has dropped them, so belt can still log in to a
 * machine that was off.
 */
import { existsSync, readFileSync } from 'node:fs';

import { clusterClaim } from '../../config/consent.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { RECORD_WORK } from '../../planning/facts/withdrawals.ts';
import type { SshPrivateKey } from '../../ssh/client.ts';
import { generateSshKeyPair } from '../../ssh/key-pair.ts';
import { type ClusterFiles, clusterPublicKey } from '../../state/cluster.ts';
import type { MachineRecord } from '../../state/state.ts';
import { authorizedKeysRecord, keysRecord } from '../../swarm/records/keys.ts';
import { previousSshKeys, readSshKey } from '../../workspace/access/ssh-key.ts';
import { requireCurrentSshKey, SSH_KEYS, sshKeyId } from '../../workspace/current-keys.ts';
import { keyIdsOf } from '../../workspace/former-managers.ts';
import type { KeyChanges } from '../../workspace/key-store-port.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import { doWork, recordAccess, retiredIds } from '../../workspace/withdrawals.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { writeKeys } from '../../workspace/write-keys.ts';
import { updateController } from '../controller/install-controller.ts';
import { blobOf, describeFailures, editKeys, onMachines } from '../hosts/authorized-keys.ts';

const FINISH = cmd`belt access finish`;

export interface RotatedSshKey {
  readonly publicKey: string;
  readonly machines: readonly string[];
}

const keyFiles = (files: ClusterFiles, suffix: 'new' | 'old' | 'retired'): ClusterFiles => ({
  ...files,
  sshKey: `${files.sshKey}.${suffix}`,
  sshPublicKey: `${files.sshKey}.${suffix}.pub`,
});

const textOf = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');
const blobOfKey = ({ publicKey }: SshPrivateKey): string => blobOf(publicKey);
const idOfKey = (key: SshPrivateKey): string => sshKeyId(blobOfKey(key));
const machinesOf = (ws: Workspace): MachineRecord[] => Object.values(ws.cluster().state.machines);
const isRetired = (ws: Workspace, blob: string): boolean => retiredIds(ws, SSH_KEYS).includes(sshKeyId(blob));

/** Each connection tests whether the machine accepts this key now. */
const accessWith = (ws: Workspace, key: SshPrivateKey): RemoteAccess =>
  new RemoteAccess(ws, ws.cluster(), { forceLogin: true, key });

/** The private key comes last, so a pair is complete if that file exists. */
const moveOf = (from: ClusterFiles, to: ClusterFiles): KeyChanges => ({
  [to.sshPublicKey]: textOf(from.sshPublicKey),
  [to.sshKey]: textOf(from.sshKey),
  [from.sshKey]: null,
  [from.sshPublicKey]: null,
});

/** The keys of lost and recreated folders, in base64. */
async function keysOfFolders(ws: Workspace): Promise<string[]> {
  if (!(await hasSwarm(ws))) return [];
  return (await withSwarm(ws, ws.cluster(), (swarm) => authorizedKeysRecord.value(swarm))).keys;
}

/** The keys that operators have used so far, in base64. */
async function keysInUse(ws: Workspace): Promise<string[]> {
  const { files } = ws.cluster();
  return [...[readSshKey(files), ...previousSshKeys(files)].map(blobOfKey), ...(await keysOfFolders(ws))];
}

/** The IDs of every key that an operator's folder has, and that a machine may accept. */
export async function sharedSshKeys(ws: Workspace): Promise<string[]> {
  const next = keyFiles(ws.cluster().files, 'new');
  const waiting = existsSync(next.sshKey) ? [idOfKey(readSshKey(next))] : [];
  return [...new Set([...(await keysInUse(ws)).map(sshKeyId), ...waiting])];
}

/** Throws `refused` if nothing was changed, and `partly` while a machine may accept the previous key. */
export function rotateSshKey(here: Workspace): Promise<RotatedSshKey> {
  const { files } = requireCluster(here);
  readSshKey(files);

  return withLease(here, async (ws) => {
    requireCurrentSshKey(ws);
    const machines = machinesOf(ws).map(({ name }) => name);
    await propose(ws, stepOn('update', machines, 'add a new SSH key, test it, and remove the previous one'));

    // This comes first, because it refuses a folder that cannot give the other members the new key.
    const next = idOfKey(await ensureNextKey(ws));
    const ids = (await keysInUse(ws)).map(sshKeyId).filter((id) => id !== next);
    await recordAccess(ws, {
      retired: { [SSH_KEYS]: ids },
      inUse: { [SSH_KEYS]: [idOfKey(readSshKey(files))] },
      due: [SSH_KEYS, RECORD_WORK],
    });

    await doWork(ws, [SSH_KEYS], () => withdrawSshKeys(ws));
    return { publicKey: clusterPublicKey(files), machines };
  });
}

/** Replaces the key in use if it is retired, and removes every retired key from the machines. Throws `partly`. */
export async function withdrawSshKeys(here: Workspace): Promise<void> {
  const { files } = requireCluster(here);
  const isRotating = [keyFiles(files, 'new'), keyFiles(files, 'old')].some(({ sshKey }) => existsSync(sshKey));
  if (!isRotating && retiredIds(here, SSH_KEYS).length === 0) return;

  await withLease(here, async (ws) => {
    requireCurrentSshKey(ws);
    if (existsSync(keyFiles(files, 'new').sshKey) || isRetired(ws, blobOfKey(readSshKey(files)))) await switchKey(ws);

    const hasSwitched = existsSync(keyFiles(files, 'old').sshKey);
    const controllerFailure = hasSwitched ? await announceKey(ws) : undefined;
    await removeRetiredKeys(ws);
    if (controllerFailure !== undefined)
      throw new BeltError('partly', `Failed to give the controller the new SSH key: ${controllerFailure.message}`, {
        cause: controllerFailure,
        hint: FINISH,
      });

    await forgetRetiredKeys(ws, { hasSwitched });
  });
}

/** A lock-out also retires the next key of an interrupted rotation. */
async function ensureNextKey(ws: Workspace): Promise<SshPrivateKey> {
  const next = keyFiles(ws.cluster().files, 'new');
  if (existsSync(next.sshKey) && !isRetired(ws, blobOfKey(readSshKey(next)))) return readSshKey(next);

  const { privateKey, publicKey } = generateSshKeyPair(`belt-${ws.clusterName}`);
  await writeKeys(ws, { [next.sshPublicKey]: `${publicKey}\n`, [next.sshKey]: privateKey });
  return readSshKey(next);
}

/** Adds `key` wherever one of this folder's other keys is, and proves that it gives root access. */
async function authorize(
  ws: Workspace,
  access: RemoteAccess,
  machine: MachineRecord,
  key: SshPrivateKey,
): Promise<void> {
  const { files } = ws.cluster();
  const previous = [readSshKey(files), ...previousSshKeys(files)].map(blobOfKey);
  await editKeys(ws, access, machine, { follow: { previous, next: blobOfKey(key) } });
  await editKeys(ws, accessWith(ws, key), machine);
}

/** Makes the next key the current one, unless no machine has accepted it. */
async function switchKey(ws: Workspace): Promise<void> {
  const { files } = ws.cluster();
  const next = await ensureNextKey(ws);
  const access = new RemoteAccess(ws, ws.cluster());
  const outcomes = await onMachines(ws, 'Adding the new key', machinesOf(ws), (machine) =>
    authorize(ws, access, machine, next),
  );
  if (outcomes.length > 0 && outcomes.every(({ ok }) => !ok)) {
    const message = `The SSH key was not replaced. Failed to add the new key on ${describeFailures(outcomes)}`;
    throw new BeltError('partly', message, { hint: FINISH });
  }

  // An interrupted run may have written some of these files.
  const old = keyFiles(files, 'old');
  const current = readSshKey(files);
  if (![next, ...previousSshKeys(files)].some(({ publicKey }) => publicKey === current.publicKey))
    await writeKeys(ws, {
      [old.sshPublicKey]: `${textOf(old.sshPublicKey)}${clusterPublicKey(files)}\n`,
      [old.sshKey]: `${textOf(old.sshKey)}${textOf(files.sshKey).trimEnd()}\n`,
    });
  await writeKeys(ws, moveOf(keyFiles(files, 'new'), files));
}

/**
 * Keeps other folders and the controller from giving a previous key to new machines, even if one machine keeps the
 * rotation from finishing. Returns why the controller did not get the new key.
 */
async function announceKey(ws: Workspace): Promise<BeltError | undefined> {
  const { files, state } = ws.cluster();
  const current = idOfKey(readSshKey(files));
  ws.consents.add([clusterClaim(ws.clusterName, clusterPublicKey(files))]);

  const known = retiredIds(ws, SSH_KEYS);
  const ids = (await keysInUse(ws)).map(sshKeyId).filter((id) => id !== current && !known.includes(id));
  await recordAccess(ws, { retired: { [SSH_KEYS]: ids }, inUse: { [SSH_KEYS]: [current] }, due: [RECORD_WORK] });

  return state.hasController === true ? updateController(ws).then(() => undefined, failureIn) : undefined;
}

async function requireRejected(ws: Workspace, machine: MachineRecord, key: SshPrivateKey): Promise<void> {
  const result = await editKeys(ws, accessWith(ws, key), machine).catch(failureIn);
  if (isBeltError(result, 'ssh_auth')) return;
  if (isBeltError(result)) throw result;
  throw new BeltError('failed', `${machine.name} accepts the key from another source than authorized_keys`);
}

async function removeRetiredKeys(ws: Workspace): Promise<void> {
  const { files } = ws.cluster();
  const current = readSshKey(files);
  const previous = previousSshKeys(files);
  const access = new RemoteAccess(ws, ws.cluster());
  const isUnwanted = ({ blob }: { readonly blob: string }): boolean => isRetired(ws, blob);

  const outcomes = await onMachines(ws, 'Removing the previous key', machinesOf(ws), async (machine) => {
    const { keys } = await editKeys(ws, access, machine);
    const remove = keys.filter(isUnwanted);

    // The machine was off during the switch, or the controller has created it with a previous key.
    const hasCurrent = keys.some(({ user, blob }) => user === machine.sshUser && blob === blobOfKey(current));
    if (remove.length > 0 && !hasCurrent) await authorize(ws, access, machine, current);
    if (remove.length > 0 && (await editKeys(ws, access, machine, { remove })).keys.some(isUnwanted))
      throw new BeltError('failed', `authorized_keys on ${machine.name} did not keep the change`);

    // Each rejected login counts towards a ban, so keys that the machine never had are not tried.
    const tested = previous.filter(
      (key) => key === previous.at(-1) || remove.some(({ blob }) => blob === blobOfKey(key)),
    );
    for (const key of tested) await requireRejected(ws, machine, key);
  });

  const failure = describeFailures(outcomes);
  if (failure === null) return;
  throw new BeltError('partly', `The new SSH key is in use. Failed to remove the previous key from ${failure}`, {
    hint: { commands: [FINISH], text: 'Start or remove those machines first.' },
  });
}

async function forgetRetiredKeys(ws: Workspace, { hasSwitched }: { readonly hasSwitched: boolean }): Promise<void> {
  const { files } = ws.cluster();
  if (await hasSwarm(ws))
    await withSwarm(ws, ws.cluster(), async (swarm) => {
      if (hasSwitched) await keysRecord.update(swarm, (keys) => ({ ...keys, ssh: keyIdsOf(files).ssh }));
      await authorizedKeysRecord.update(swarm, (record) => ({
        ...record,
        keys: record.keys.filter((blob) => !isRetired(ws, blob)),
      }));
    });

  // Listed hosts that are not in use, and disk snapshots, accept only the previous key.
  if (hasSwitched) await writeKeys(ws, moveOf(keyFiles(files, 'old'), keyFiles(files, 'retired')));
}
