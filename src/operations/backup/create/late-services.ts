/**
 * A backup reads a service's volumes at one moment, but reads a volume without a service by itself. If a deployment
 * mounts such a volume beside another one meanwhile, their saved copies may not fit together.
 */
import { missingData } from '../../../planning/backups/coverage.ts';
import type { Workload } from '../../../planning/tasks/workload.ts';
import { servicesUsing } from '../../../planning/volumes/locate.ts';
import { readServices } from '../../../swarm/tasks/read-workload.ts';
import { dropData, noteMissing } from './missing-parts.ts';
import { partFailure, type SaveRun } from './save-data.ts';

/** Moves such volumes from the draft's data to its missing parts. `before` is from the start of the backup. */
export async function dropDataOfLateServices({ ws, nodes, draft }: SaveRun, before: Workload): Promise<void> {
  const saved = [...new Set(draft.data.map(({ name }) => name))];
  const unused = saved.filter((name) => servicesUsing(name, before).length === 0);
  if (unused.length === 0 || saved.length < 2) return;

  const services = await readServices(nodes.swarm).catch((error: unknown) => {
    const { message } = partFailure(ws, error);
    noteMissing({ draft }, 'node', `Failed to check whether a service started during the backup: ${message}`);
    return [];
  });

  const now = { ...before, services };
  for (const service of services) {
    const mounted = saved.filter((name) => servicesUsing(name, now).includes(service));
    if (mounted.length < 2) continue;

    for (const name of mounted.filter((one) => unused.includes(one)))
      dropData(draft, missingData(name, null, `service ${service.name} started to use it during the backup`));
  }
}
