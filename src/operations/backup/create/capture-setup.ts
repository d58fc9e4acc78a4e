/** Collects the setup of a backup from the cluster and its resource kinds. */
import { existsSync, readFileSync } from 'node:fs';
import * as v from 'valibot';

import { KINDS } from '../../resources/kinds.ts';
import type { StoredImage } from '../../../swarm-agent/protocol/images.ts';
import { ApiService } from '../../../planning/docker/objects.ts';
import type { ClusterSetup } from '../../backup-store/cluster-setup.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { type EarlyRead, readAgain, readAhead, recordReads } from '../../../workspace/read-ahead.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { captureRecords } from '../../resources/copied-records.ts';
import { readControllerSetup } from '../../controller/ensure-controller.ts';

/** What the resource kinds read, apart from the copied records. */
const SETUP_READS: readonly EarlyRead[] = [
  ...recordReads('backups', 'volume-backups', 'site-certificates', 'deploy-tokens', 'controller'),
  (reader) => reader.cluster('cluster.status', {}),
  (reader) => reader.engine({ method: 'GET', path: '/services' }),
  captureRecords,
];

/**
 * Sends the reads of {@link captureSetup}, so that they overlap with those of the images. Dispose of the result before
 * the backup writes, because it requires fresh reads to detect a lost claim.
 */
export async function readSetupAhead(ws: Workspace): Promise<Disposable> {
  await readAhead(ws, SETUP_READS);
  return { [Symbol.dispose]: () => ws.choice.link?.reads.end() };
}

export async function captureSetup(
  ws: Workspace,
  swarm: Swarm,
  images: readonly StoredImage[],
  hasDocker: boolean,
): Promise<ClusterSetup> {
  const { sshKey, sshPublicKey } = ws.cluster().files;
  const captured: Partial<ClusterSetup> = {};
  // The download of a new layer ends the sharing of reads.
  await readAgain(ws, SETUP_READS);

  for (const { backup } of KINDS) Object.assign(captured, await backup?.capture?.(swarm));

  const services = v.safeParse(
    v.array(v.pick(ApiService, ['Spec'])),
    hasDocker ? await swarm.engine({ method: 'GET', path: '/services' }) : [],
  );
  return {
    version: 1,
    sshKey: existsSync(sshKey)
      ? { private: readFileSync(sshKey, 'utf8'), public: readFileSync(sshPublicKey, 'utf8') }
      : null,
    records: await captureRecords(swarm),
    schedule: null,
    volumeSchedule: null,
    swarmSchedule: null,
    ...captured,
    controller: await readControllerSetup(ws),
    images: [...images],
    serviceImages: services.success
      ? [...new Set(services.output.flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Image ?? []))]
      : [],
  };
}
