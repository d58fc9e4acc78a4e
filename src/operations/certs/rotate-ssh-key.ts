/**
 * Replaces the cluster's SSH key. `ssh_key` always works on every machine: the next key waits in `ssh_key.new` until
 * each machine has accepted a login with it, and the previous key is removed over a login with the new one.
 */
import { existsSync, readFileSync } from 'node:fs';

import { asRoot } from '../../bootstrap/login.ts';
import { within } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { clusterClaim } from '../../config/consent.ts';
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import { compressNames } from '../../range/compress.ts';
import { generateSshKeyPair } from '../../ssh/key-pair.ts';
import { type ClusterFiles, clusterPublicKey } from '../../state/cluster.ts';
import type { MachineRecord } from '../../state/state.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import { authorizedKeysRecord, keysRecord } from '../../swarm/records/keys.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import { keyIdsOf } from '../../workspace/former-managers.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { updateController } from '../controller/install-controller.ts';
import type { KeyChanges } from '../../workspace/key-store-port.ts';
import { writeKeys } from '../../workspace/write-keys.ts';
import { noteRetiredKeys } from '../../workspace/current-keys.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';

const CONCURRENCY = 50;
const TIMEOUT_MS = { connect: 10_000, machine: 90_000 } as const;

export interface RotatedSshKey {
  readonly publicKey: string;
  readonly machines: readonly string[];
}

const keyFiles = (files: ClusterFiles, suffix: 'new' | 'old' | 'retired'): ClusterFiles => ({
  ...files,
  sshKey: `${files.sshKey}.${suffix}`,
  sshPublicKey: `${files.sshKey}.${suffix}.pub`,
});

/** The private key comes last, so a pair is complete if that file exists. */
const copyOf = (from: ClusterFiles, to: ClusterFiles): KeyChanges => ({
  [to.sshPublicKey]: readFileSync(from.sshPublicKey, 'utf8'),
  [to.sshKey]: readFileSync(from.sshKey, 'utf8'),
});

const moveOf = (from: ClusterFiles, to: ClusterFiles): KeyChanges => ({
  ...copyOf(from, to),
  [from.sshKey]: null,
  [from.sshPublicKey]: null,
});

/** Throws `refused` while the previous key is still in use, and `partly` afterwards. A rerun continues. */
export function rotateSshKey(here: Workspace): Promise<RotatedSshKey> {
  const { files } = requireCluster(here);
  const [next, old, retired] = [keyFiles(files, 'new'), keyFiles(files, 'old'), keyFiles(files, 'retired')];
  clusterPublicKey(files);
  return withLease(here, async (ws) => {
    const machines = Object.keys(ws.cluster().state.machines);
    await propose(ws, stepOn('update', machines, 'add a new SSH key, test it, and remove the previous one'));
    if (!existsSync(old.sshKey)) {
      await authorizeNext(ws, files, next);
      await writeKeys(ws, copyOf(files, old));
    }
    if (existsSync(next.sshKey)) await writeKeys(ws, moveOf(next, files));
    ws.consents.add([clusterClaim(ws.clusterName, clusterPublicKey(files))]);
    if (ws.cluster().state.hasController === true) await updateController(ws);

    const isFormed = await hasSwarm(ws, { isFresh: true });
    const others = isFormed
      ? (await withSwarm(ws, ws.cluster(), (swarm) => authorizedKeysRecord.value(swarm))).keys
      : [];
    // Other folders must not give these keys to new machines, even if one machine keeps this command from finishing.
    noteRetiredKeys(
      ws,
      [blobOf(old), ...others].filter((key) => key !== blobOf(files)),
    );
    await confirmFacts(ws);
    await removePrevious(ws, files, old, others);
    if (isFormed)
      await withSwarm(ws, ws.cluster(), async (swarm) => {
        await keysRecord.update(swarm, (keys) => ({ ...keys, ssh: keyIdsOf(files).ssh }));
        if (others.length > 0) await authorizedKeysRecord.update(swarm, (record) => ({ ...record, keys: [] }));
      });

    // Listed hosts that are not in use, and disk snapshots, accept only this key.
    await writeKeys(ws, moveOf(old, retired));
    return { publicKey: clusterPublicKey(files), machines };
  });
}

async function authorizeNext(ws: Workspace, current: ClusterFiles, next: ClusterFiles): Promise<void> {
  if (!existsSync(next.sshKey)) {
    const { privateKey, publicKey } = generateSshKeyPair(`belt-${ws.clusterName}`);
    await writeKeys(ws, { [next.sshPublicKey]: `${publicKey}\n`, [next.sshKey]: privateKey });
  }
  const logins = [loginWith(ws, current), loginWith(ws, next)];
  const failure = await onMachines(ws, 'Adding the new key', async (machine) => {
    // The second run changes nothing, and proves that the new key gives root access.
    for (const login of logins) await login(machine, script('add', machine, blobOf(current), next));
  });
  if (failure !== null)
    throw new BeltError('refused', `The SSH key was not replaced. Failed to add the new key on ${failure}`, {
      hint: { commands: [cmd`belt ls`], text: 'Start or remove those machines, then rerun belt ssh-key rotate.' },
    });
}

/** `others` are the keys of lost and recreated folders, in base64. */
async function removePrevious(
  ws: Workspace,
  current: ClusterFiles,
  old: ClusterFiles,
  others: readonly string[],
): Promise<void> {
  const login = loginWith(ws, current);
  const oldLogin = loginWith(ws, old, { forceLogin: true });
  const isRejected = (error: unknown): boolean | Promise<never> =>
    isBeltError(error, 'ssh_auth') || Promise.reject(error);
  const keys = [...new Set([blobOf(old), ...others])].filter((key) => key !== blobOf(current));
  const failure = await onMachines(ws, 'Removing the previous key', async (machine) => {
    const remove = keys.map((key) => script('remove', machine, key, current)).join('\n');
    // The controller may have created a machine with the previous key since an interrupted run.
    if (await login(machine, remove).catch(isRejected)) {
      await oldLogin(machine, script('add', machine, blobOf(old), current));
      await login(machine, remove);
    }
    if (!(await oldLogin(machine, 'true').catch(isRejected)))
      throw new BeltError('failed', `${machine.name} accepts the key from another source than authorized_keys`);
  });
  if (failure !== null)
    throw new BeltError('partly', `The new SSH key is in use. Failed to remove the previous key from ${failure}`, {
      hint: cmd`belt ssh-key rotate`,
    });
}

function blobOf(files: ClusterFiles): string {
  const [, blob] = /^\S+ ([A-Za-z0-9+/=]{60,})/.exec(clusterPublicKey(files)) ?? [];
  if (blob !== undefined) return blob;
  throw new BeltError('state_damaged', `${files.sshPublicKey} is not a public key`, {
    hint: cmd`ssh-keygen -y -f ${files.sshKey}`,
  });
}

function script(action: 'add' | 'remove', { sshUser: user }: MachineRecord, old: string, next: ClusterFiles): string {
  return renderShell('system/ssh-key.sh', { action, user, old, new: blobOf(next) });
}

/** Returns a function that runs a script as root, over a connection with the key in `files`. */
function loginWith(
  ws: Workspace,
  files: ClusterFiles,
  { forceLogin = false } = {},
): (machine: MachineRecord, text: string) => Promise<undefined> {
  const access = new RemoteAccess(ws, { ...ws.cluster(), files }, { forceLogin });
  return async (machine, text) => {
    const signal = within(TIMEOUT_MS.machine, ws.signal);
    await using connection = await access.connect(machine, signal, TIMEOUT_MS.connect);
    const { code, stderr } = await connection.exec(asRoot(machine, text), { signal });
    if (code !== 0)
      throw new BeltError('remote_command', quoteMachine(machine.name, stderr.trim() || `exit code ${code}`));
    return undefined;
  };
}

/** Returns the machines on which `act` failed, with the first reason, or null. */
async function onMachines(
  ws: Workspace,
  title: string,
  act: (machine: MachineRecord) => Promise<void>,
): Promise<string | null> {
  const machines = Object.values(ws.cluster().state.machines);
  const outcomes = await ws.during('change', title, machines.length, (report) =>
    runAll(machines, act, {
      limit: CONCURRENCY,
      signal: ws.signal,
      nameOf: ({ name }) => name,
      onDone: (_outcome, done, failed) => report({ done, failed }),
    }),
  );
  ws.signal.throwIfAborted();
  const failed = outcomes.filter((outcome) => !outcome.ok);
  return failed[0] === undefined
    ? null
    : `${compressNames(failed.map(({ name }) => name))}: ${failed[0].error.message}`;
}
