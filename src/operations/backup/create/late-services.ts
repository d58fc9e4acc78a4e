/**
 * A backup reads a service's volumes at one moment, but reads volumes without a service one after another. If a
 * deployment starts a service on several of those meanwhile, their saved copies may not fit together.
 */
import { missingData } from '../../../planning/backups/coverage.ts';
import { servicesUsing, type VolumeView } from '../../../planning/volumes/locate.ts';
import { readServices } from '../../../swarm/tasks/read-workload.ts';
import { partFailure, type SaveRun } from './save-data.ts';

/** Moves such volumes from the draft's data to its missing parts. `workload` is from the start of the backup. */
export async function dropDataOfLateServices({ ws, nodes, draft }: SaveRun, { workload }: VolumeView): Promise<void> {
  const saved = new Set(draft.data.map(({ name }) => name));
  const unused = [...saved].filter((name) => servicesUsing(name, workload).length === 0);
  if (unused.length < 2) return;

  const services = await readServices(nodes.swarm).catch((error: unknown) => {
    const { message } = partFailure(ws, error);
    draft.warnings.push(`Failed to check whether a service started during the backup: ${message}`.slice(0, 1000));
    return [];
  });

  const now = { ...workload, services };
  for (const service of services) {
    const names = unused.filter((name) => servicesUsing(name, now).includes(service));
    if (names.length < 2) continue;

    const why = `service ${service.name} started to use it during the backup`;
    draft.data = draft.data.filter(({ name }) => !names.includes(name));
    draft.missing.push(...names.map((name) => missingData(name, null, why)));
  }
}
