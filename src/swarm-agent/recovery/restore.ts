/**
 * A cluster whose managers are all gone goes on from a backup: this machine becomes its first manager, and learns what
 * the backup holds.
 */
import { hash } from 'node:crypto';

import { caDigest } from '../../certs/join-token.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { AgentHandle } from './agent-handle.ts';
import type { Backup } from '../../schemas/backup-state.ts';
import { initCluster } from './found.ts';
import { RESTORE_SETTINGS, restoreChanges, restoreWrites } from '../store/backup.ts';

/**
 * Makes this machine the first manager of `backup`'s cluster at `epoch`, above every epoch there was. Needs the CA's
 * key (`install-ca`), as `node.init` does. A repeat with the same backup goes on where it stopped, and changes nothing
 * when all is there. `docker`: the nodes of Docker's swarm, where this machine's engine manages it again. Throws
 * `refused` where the machine is a node already, or the backup is of another cluster.
 */
export async function restoreCluster(
  agent: AgentHandle,
  backup: Backup,
  epoch: number,
  docker: ReadonlySet<string> | null,
  deadline: number,
): Promise<{ id: string; already: boolean }> {
  const { identity } = agent;
  const { machine } = identity.config;
  const name = digestOf(backup);
  await mayRestore(agent, backup, deadline);
  const sameRoot = identity.roots[0] !== undefined && caDigest(identity.roots[0]) === caDigest(backup.root);
  const beginning = {
    resumed: { epoch, generation: sameRoot ? backup.generation : backup.generation + 1, name },
    mesh: backup.mesh ?? undefined,
    pools: backup.pools ?? [],
  };
  const { id } = await initCluster(agent, beginning, deadline);
  const { manager } = agent;
  if (manager === null) throw new BeltError('failed', agent.trouble ?? 'The manager failed to start', { machine });
  if (manager.group.state.tables.settings.get(RESTORE_SETTINGS.done)?.value === name) return { id, already: true };
  // After a crash it leads again only when it has elected itself.
  await agent.settled(deadline);
  // The operator has just told this machine what is revoked: an operator may have been shut out since the backup.
  const { journalChanges } = await import('../control/journal.ts');
  const changes = [
    ...restoreChanges(withoutUntrusted(backup, identity.roots), { id, name: machine }, docker, identity.revocations),
    ...journalChanges(backup),
  ];
  for (const change of restoreWrites(changes, name)) await manager.group.write(`restore.${digestOf(change)}`, change);
  return { id, already: false };
}

/** After a rotation, the certificates that the backup lists for operators, readers and tokens no longer work. */
function withoutUntrusted(backup: Backup, roots: readonly string[]): Backup {
  if (roots.some((root) => caDigest(root) === caDigest(backup.root))) return backup;
  return { ...backup, certificates: backup.certificates.filter(({ role }) => role !== 'operator') };
}

/** Throws `refused` where the machine is a node already, but by this restore, or the backup is of another cluster. */
export async function mayRestore(agent: AgentHandle, backup: Backup, deadline: number): Promise<void> {
  const { identity } = agent;
  const { machine, clusterId } = identity.config;
  if (backup.clusterId !== clusterId)
    throw new BeltError(
      'refused',
      `The backup is from cluster ${backup.clusterName} (${backup.clusterId}), but ${machine} belongs to cluster ${clusterId}`,
      { machine },
    );
  if (identity.role === 'worker')
    throw new BeltError('refused', `${machine} is already a worker in the cluster`, {
      machine,
      hint: 'Restore on a machine that is not a node, or remove this one first with belt swarm leave.',
    });
  if (identity.role === 'manager') await mayGoOn(agent, digestOf(backup), deadline);
}

/** Names a value by what is in it: a repeat of the same write is one, also where others have come before it. */
function digestOf(value: unknown): string {
  return hash('sha256', JSON.stringify(value)).slice(0, 32);
}

/** How long a manager whose log lacks this restore may take to catch up, ms. */
const LEAD_MS = 5000;

/** A manager is one only where this restore was begun on it. */
async function mayGoOn(agent: AgentHandle, name: string, deadline: number): Promise<void> {
  const { machine } = agent.identity.config;
  const other = (cause?: unknown): BeltError =>
    new BeltError('refused', `${machine} is already a manager of the cluster and was not restored from this backup`, {
      machine,
      cause,
      hint: {
        commands: [cmd`belt swarm nodes`],
        text: "To recover from this manager's state, use belt swarm rebuild.",
      },
    });
  // A slow election says nothing about whose manager this is, but its log does.
  const logged = agent.manager?.group.foresee().tables;
  const isOwn = logged?.settings.get(RESTORE_SETTINGS.begun)?.value === name;
  const isFounding = logged?.cluster === null && agent.ports.files.caKey() !== null;
  const leadsBy = isOwn || isFounding ? deadline : Math.min(deadline, agent.ports.clock.monotonic() + LEAD_MS);

  try {
    await agent.settled(leadsBy);
    await agent.manager?.group.read();
  } catch (error) {
    throw isOwn || isFounding ? error : other(error);
  }

  const tables = agent.manager?.group.state.tables;
  if (tables !== undefined && tables.cluster !== null && tables.settings.get(RESTORE_SETTINGS.begun)?.value !== name)
    throw other();
}
