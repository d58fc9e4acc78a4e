/** From the state to a backup, and from a backup to the writes that make a new group know what it holds. Pure. */
import type { Backup, BackupNode } from '../../schemas/backup-state.ts';
import { type Revoked, revokedNode } from '../../schemas/revoked.ts';
import { subnetInUse } from './mesh.ts';
import { chosenPools, leaveBehind, removeEngine } from './engine-settings.ts';
import { joinedWith, machineOf } from './machine-keys.ts';
import { COMMAND_LIMITS, type Change } from './commands.ts';
import type { NodeRecord } from './records.ts';
import type { ReplicatedState } from './state.ts';

/** A setting of the state: which backup it was begun from, and whether all of it is there. */
export const RESTORE_SETTINGS = { begun: 'restore.begun', done: 'restore.done' } as const;

/**
 * What `state` knows, as of now (ms since 1970); null before the first write of a cluster. Certificates that ran out or
 * are of a dropped CA are left out.
 */
export function takeBackup(state: ReplicatedState, epoch: number, now: number): Backup | null {
  const { cluster, authority, nodes, certificates, meshAddresses } = state.tables;
  const subnet = subnetInUse(state.tables);
  const [root] = authority?.roots ?? [];
  if (cluster === null || authority === null || root === undefined) return null;
  return {
    clusterId: cluster.id,
    clusterName: cluster.name,
    epoch,
    index: state.index,
    takenAt: new Date(now).toISOString(),
    root,
    generation: authority.generation,
    nodes: [...nodes.values()].map((node) => ({ ...backedUp(node), joinedWith: machineOf(state.tables, node.id) })),
    certificates: [...certificates.values()].filter((one) => one.notAfter > now && !state.caDropped(one)),
    mesh:
      subnet === null
        ? null
        : { subnet, kept: [...meshAddresses.values()].map(({ address, name }) => [address, name]) },
    pools: chosenPools(state.tables),
  };
}

function backedUp({ joinedAt: _joinedAt, revision: _revision, ...node }: NodeRecord): BackupNode {
  return { ...node, labels: { ...node.labels } };
}

/**
 * The writes after which a new group knows the workers, their labels and availability, and every certificate still in
 * force. The managers of the backup are gone for good: their certificates are revoked, so that no node believes one
 * that comes back. `self` is the node that restores; what the backup says of a node of its name is about a machine that
 * it replaces. `docker`: the nodes of Docker's swarm where that came back too, and this node takes no work until others
 * manage beside it; null: that swarm died with its managers. An engine that is none of its nodes is told to leave it.
 * `revoked`: what counts no more by the CA's word, which may be younger than the backup: a node that was removed since
 * does not come back with it.
 */
export function restoreChanges(
  backup: Backup,
  self: { readonly id: string; readonly name: string },
  docker: ReadonlySet<string> | null = null,
  revoked: readonly Revoked[] = [],
): Change[] {
  const gone = new Set(revoked.map(([who]) => who));
  const known = backup.nodes.filter(({ role, name }) => role === 'worker' && name !== self.name);
  const workers = known.filter(({ id }) => !gone.has(revokedNode(id)));
  const engines = known.filter(({ id, dockerId }) => gone.has(revokedNode(id)) && docker?.has(dockerId ?? '') === true);
  const kept = new Set(workers.map(({ id }) => id));
  const lost = new Set(backup.nodes.map(({ id }) => id).filter((id) => !kept.has(id) && id !== self.id));
  const nodes = workers.flatMap((node): Change[] => {
    const { labels, availability, joinedWith: machine, ...facts } = node;
    const stays = node.dockerId !== null && docker?.has(node.dockerId) === true;
    return [
      { type: 'node.add', node: { ...facts, dockerId: stays ? node.dockerId : null } },
      ...(machine === undefined ? [] : joinedWith(node.id, machine)),
      ...(node.dockerId === null || stays ? [] : [leaveBehind(node.dockerId)]),
      ...(Object.keys(labels).length === 0
        ? []
        : [{ type: 'node.label', node: node.id, set: labels, remove: [] } as const]),
      ...(availability === 'active' ? [] : [{ type: 'node.availability', node: node.id, availability } as const]),
    ];
  });
  // Nodes that were removed before the backup: certificates of theirs are in it, and they are not.
  for (const { name, role } of backup.certificates)
    if (name !== null && (role === 'manager' || role === 'worker') && !kept.has(name) && name !== self.id)
      lost.add(name);
  const certificates = backup.certificates.flatMap(({ revokedAt, ...certificate }): Change[] => {
    const { serial, notAfter, name } = certificate;
    const revoked = revokedAt !== null && (name === null || !lost.has(name));
    return [
      ...(name === null ? [] : [{ type: 'certificate.issued', certificate } as const]),
      ...(revoked ? [{ type: 'certificate.revoke', serial, notAfter } as const] : []),
    ];
  });
  const since = revoked.flatMap(([who, notAfter]): Change[] =>
    who.startsWith(revokedNode('')) ? [] : [{ type: 'certificate.revoke', serial: who, notAfter }],
  );
  for (const who of gone) if (who.startsWith(revokedNode(''))) lost.add(who.slice(revokedNode('').length));
  const idle: Change[] = docker === null ? [] : [{ type: 'node.availability', node: self.id, availability: 'drain' }];
  const believedNoMore = [...lost].map((node): Change => ({ type: 'node.revoke', node }));
  return [...idle, ...nodes, ...engines.flatMap(removeEngine), ...certificates, ...since, ...believedNoMore];
}

/** Characters of JSON of one write: half of what a command may carry. */
const WRITE_CHARS = 256 * 1024;

/** The writes in their order; the last says that all are there. */
export function restoreWrites(changes: readonly Change[], name: string): Change[] {
  const batches: Change[][] = [[]];
  let chars = 0;
  for (const change of changes) {
    const size = JSON.stringify(change).length;
    if (chars + size > WRITE_CHARS || (batches.at(-1)?.length ?? 0) === COMMAND_LIMITS.changes) {
      batches.push([]);
      chars = 0;
    }
    batches.at(-1)?.push(change);
    chars += size;
  }
  const writes = batches.filter((batch) => batch.length > 0).map((batch): Change => ({ type: 'all', changes: batch }));
  return [...writes, { type: 'setting.set', key: RESTORE_SETTINGS.done, value: name }];
}
