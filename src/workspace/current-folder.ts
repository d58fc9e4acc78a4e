/** Reads several folders of one cluster, to find the current one. */
import { existsSync, readFileSync } from 'node:fs';

import { issuedAt } from '../certs/identity.ts';
import { failureIn } from '../errors.ts';
import { machineUid } from '../machines/identity.ts';
import { bestFolder, type FolderKnowledge } from '../planning/machines/best-folder.ts';
import { lostMachines } from '../planning/machines/deferred.ts';
import { clusterFiles, viewCluster } from '../state/cluster.ts';
import { readDeferredFile } from '../state/deferred-file.ts';
import { readInventoryFile } from '../state/inventory-file.ts';
import type { KnownCluster } from '../state/known-projects.ts';
import { agentCacheIn } from '../swarm/client/agent-cache.ts';
import { ownCertificate } from './cluster-credentials.ts';
import { readFactsCache } from './facts/cache.ts';
import type { WorkspaceView } from './workspace.ts';

function readKnowledge({ ports }: WorkspaceView, { home, name, folder }: KnownCluster): FolderKnowledge {
  const files = clusterFiles(home, name);
  const agents = agentCacheIn(folder);
  const lost = lostMachines(readDeferredFile(folder)).map(({ machine }) => machineUid(machine));
  const { facts } = readFactsCache({ home, clusterName: name, ports, choice: {} });

  return {
    machines: viewCluster(home, name).machines,
    gone: new Set([...readInventoryFile(folder).removed, ...lost]),
    managers: agents.managers.map((manager) => manager.name),
    serial: existsSync(files.operatorCertificate) ? ownCertificate(files).serial : null,
    revoked: new Set(agents.revoked),
    caAt: existsSync(files.caCertificate) ? issuedAt(readFileSync(files.caCertificate, 'utf8')) : 0,
    hasSshKey: existsSync(files.sshKey),
    epoch: agents.epoch,
    factsAt: Math.max(0, ...Object.values(facts).map(({ at, isInherited }) => (isInherited ? 0 : at))),
  };
}

/** A damaged folder is only chosen if all of them are, and the command then reports the damage. */
export function currentFolder(ws: WorkspaceView, folders: readonly KnownCluster[]): KnownCluster | undefined {
  const readable = folders.flatMap((cluster) => {
    try {
      return [{ cluster, ...readKnowledge(ws, cluster) }];
    } catch (error) {
      failureIn(error);
      return [];
    }
  });
  return bestFolder(readable)?.cluster ?? folders[0];
}
