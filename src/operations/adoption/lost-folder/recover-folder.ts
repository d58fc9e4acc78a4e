/**
 * Recreates a lost folder with root's login on a manager, which already controls the cluster.
 *
 * The CA key comes from that manager's disk, and the machines and settings from the cluster's records. The SSH key is
 * new. Earlier SSH keys stay authorized for colleagues, and are recorded so that `belt ssh-key rotate` removes them.
 * The managers never have `backup.key`. `adoption.json` marks the folder as unfinished until every machine has the key.
 */
import { type LockOutStep, lockOutSteps } from '../../../planning/adoption/lock-out.ts';
import { problemLine } from '../../../planning/problems/problem.ts';
import { updateAdoption } from '../../../state/adoption.ts';
import { clusterPublicKey } from '../../../state/cluster.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { journalDecision } from '../../../swarm/records/journal.ts';
import { authorizedKeysRecord, keysRecord } from '../../../swarm/records/keys.ts';
import { keyIdsOf } from '../../../workspace/former-managers.ts';
import { runPlan } from '../../../workspace/run-plan.ts';
import { withLeasedSwarm } from '../../../workspace/with-lease.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { readClusterKey } from '../../backup-schedules/cluster-key.ts';
import { lostKeyProblems } from '../../backup-schedules/lost-key.ts';
import { addRetired, parseRetired } from '../../backup-store/backup-trust.ts';
import { readInstalled } from '../../controller/deploy-controller.ts';
import { updateController } from '../../controller/install-controller.ts';
import type { SkippedNode } from '../discover.ts';
import { authorizeMachines, authorizeWith } from './authorize-machines.ts';
import type { FolderRecovery } from './plan-recovery.ts';
import { writeFolder } from './write-folder.ts';

export interface RecoveredFolder {
  readonly skipped: readonly SkippedNode[];
  readonly warnings: readonly string[];
  readonly lockOut: readonly LockOutStep[];
}

const ownSshKey = (ws: Workspace): string => clusterPublicKey(ws.cluster().files).split(' ')[1] ?? '';

async function recordAccess(ws: Workspace, swarm: Swarm, { manager, machine, login }: FolderRecovery): Promise<void> {
  await swarm.recordOwn();
  await authorizedKeysRecord.update(swarm, (record) => ({
    ...record,
    keys: [...new Set([...record.keys, ...manager.sshKeys, ownSshKey(ws)])],
  }));
  await journalDecision(swarm, {
    action: 'belt swarm adopt',
    on: [machine.name],
    why: `recreate the cluster's folder with the SSH login of ${login.host.user}`,
  });
}

/** Old backups are verified with the retired CAs, and only the controller has a copy of those. */
async function learnRetiredAuthorities(ws: Workspace): Promise<void> {
  const stored = (await readInstalled(ws))?.secrets.files[`project/.belt/${ws.clusterName}/retired-cas.json`];
  if (stored !== undefined) addRetired(ws.cluster().files, parseRetired(Buffer.from(stored, 'base64').toString()));
}

/** From now on, the machines that the controller creates and the scheduled backups have the new key. */
async function makeKeyCurrent(ws: Workspace, swarm: Swarm): Promise<void> {
  const { files, state } = ws.cluster();
  if (state.hasController === true) await updateController(ws);

  // The key on a former manager's disk still works, so its warning must stay.
  const { ssh } = keyIdsOf(files);
  await keysRecord.update(swarm, (keys) => ({
    ...keys,
    ssh,
    former: keys.former.map((one) => (one.ssh === keys.ssh ? { ...one, ssh } : one)),
  }));
}

async function regainMachines(base: Workspace, recovery: FolderRecovery): Promise<SkippedNode[]> {
  // The tunnel to the agents may require the key.
  await authorizeWith(base, recovery.login, recovery.machine);

  return withLeasedSwarm(base, async (ws, swarm) => {
    await recordAccess(ws, swarm, recovery);
    const skipped = await ws.during('change', 'authorizing the new SSH key', null, () =>
      authorizeMachines(ws, swarm, recovery),
    );

    const { files } = ws.cluster();
    const { exists, id, recipients } = await readClusterKey(ws);
    if (exists) updateAdoption(files, { lostBackupKey: { id, recipients: [...recipients] } });
    await learnRetiredAuthorities(ws);
    if (skipped.length > 0) return skipped;

    await makeKeyCurrent(ws, swarm);
    updateAdoption(files, { isRecovering: false });
    return [];
  });
}

/** Asks first. Safe to rerun, which also reaches the machines in `skipped`. */
export async function recoverFolder(base: Workspace, recovery: FolderRecovery): Promise<RecoveredFolder> {
  const { manager, machine, steps } = recovery;
  const cluster = manager.config.clusterName;
  const message = `${machine.name} is a manager of cluster ${cluster}. Recreate that cluster's folder here?`;
  await base.ask({ code: 'apply', message, default: false });

  const skipped: SkippedNode[] = [];
  const actions = {
    copy: () => writeFolder(base.with({ cluster }), recovery),
    setup: async () => void skipped.push(...(await regainMachines(base.with({ cluster }), recovery))),
  };
  await runPlan(base, { steps, actions, managers: null, journal: 'caller', withoutLease: true });

  const ws = base.with({ cluster });
  const lockOut = lockOutSteps({
    absent: skipped.map(({ name }) => name),
    knowsSshKey: manager.sshKeys.some((key) => key !== ownSshKey(ws)),
  });
  return { skipped, warnings: (await lostKeyProblems(ws)).map(problemLine), lockOut };
}
