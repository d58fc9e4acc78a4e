/** Cloud disks as a resource kind. Compose files declare them, and `volumes/` moves them with their services. */
import type { ResourceKind } from '../declaration/resource-kind.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { currentDisks } from '../../planning/disks/record.ts';
import { readDisks, diskRequestRecord, diskRecord } from '../../swarm/volumes/disk-record.ts';
import { ownSetup } from '../controller/controller-secret.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';

/** A controller that does not heal has no cloud credentials. */
const mayUseCloud = (ws: Workspace): boolean => ownSetup(ws)?.heals ?? true;

async function runFailovers(ws: Workspace, runSoon: () => void): Promise<string | null> {
  if (!mayUseCloud(ws)) return null;
  const disks = currentDisks({ disks: await withSwarm(ws, ws.cluster(), readDisks) });
  return disks.length === 0 ? null : (await import('./failover.ts')).failOver(ws, disks, runSoon);
}

async function runRequests(ws: Workspace): Promise<null> {
  if (!mayUseCloud(ws)) return null;
  const request = await withSwarm(ws, ws.cluster(), (swarm) => diskRequestRecord.value(swarm));
  if (request?.result === null) await (await import('./provide-disks.ts')).serveDiskRequest(ws);
  return null;
}

async function attachDisks(ws: Workspace, swarm: Swarm): Promise<void> {
  const { attachLooseDisks } = await import('../volumes/attach-disks.ts');
  const { withVolumeAccess } = await import('../volumes/volume-access.ts');
  await withVolumeAccess(ws, (access) => attachLooseDisks(ws, access), swarm);
}

const none = (): Promise<never[]> => Promise.resolve([]);

export const cloudDisks: ResourceKind = {
  name: 'disks',
  schema: null,
  records: [diskRecord, diskRequestRecord],
  plan: null,
  apply: { afterGroups: ({ ws }, swarm) => attachDisks(ws, swarm) },
  describe: null,
  backup: { omits: [diskRequestRecord] },
  // Disks come back with the other data, before their services start (recovery/restore-disks.ts).
  restore: null,
  removal: {
    all: none,
    orphans: none,
    withData: async (ws, cluster, driver) => (await import('./list-disks.ts')).remainingDisks(ws, cluster, driver),
  },
  detach: async (_ws, swarm) =>
    (await readDisks(swarm)).length === 0 ? [] : ['Disks stay attached, and no longer follow their services.'],
  lastingKeys: null,
  release: async () => ({ plan: (await import('./release.ts')).planDiskRelease }),
  beforeRemoval: null,
  afterNodesChanged: {
    isUsed: async (swarm) => currentDisks({ disks: await readDisks(swarm) }).length > 0,
    repair: attachDisks,
  },
  duties: [
    { name: 'the failover of disks', changesCloud: true, run: runFailovers },
    { name: 'the disks of deploy tokens', run: runRequests },
  ],
  // The check of data reports a service that is waiting for its disk.
  problems: [],
};
