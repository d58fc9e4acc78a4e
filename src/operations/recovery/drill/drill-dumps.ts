/** Treats a drill's unpaused copies as a restore does. */
import { BeltError, failureIn, isBeltError } from '../../../errors.ts';
import { LOAD_LABEL, decideUse } from '../../../planning/volumes/consistency.ts';
import { activateData, nameForReplaced } from '../../../swarm/backups/node-data.ts';
import { consistencyByLabels } from '../../../planning/volumes/backups.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { readWorkload, type EngineClient } from '../../../swarm/tasks/read-workload.ts';
import { servicesUsing } from '../../../planning/volumes/locate.ts';
import { startService, suspendService } from '../../../swarm/volumes/volume-services.ts';
import { usableSource } from '../../backup/data/load-dump.ts';
import type { DataSource } from '../../backup/data/restore-copy.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { overwriteVolume } from '../../../planning/steps/grants.ts';

interface DumpDrill {
  readonly node: NodeVolumes;
  readonly engine: EngineClient;
  /** The backups whose files are in place, by name. */
  readonly copies: ReadonlyMap<string, DataSource>;
  /** Lets the node take tasks. */
  readonly activate: () => Promise<unknown>;
  readonly report: (note: string) => void;
  readonly problems: string[];
  readonly held: string[];
}

/** Activates the node, and loads the dumps before their services start. Returns the services that stay stopped. */
export async function drillDumps(ws: Workspace, drill: DumpDrill): Promise<string[]> {
  const { node, engine, copies, report, problems, held } = drill;
  const workload = await readWorkload({ engine });
  const unpaused = [...copies].flatMap(([name, backup]) => {
    const owners = workload.services.filter((one) => one.name === backup.mount?.user);
    const services = [...servicesUsing(name, workload), ...owners];
    const consistency = backup.consistency ?? consistencyByLabels(services);
    const use = decideUse({ name, consistency, services, accepts: ws.choice.acceptUnpaused ? 'fallback' : 'never' });
    return use.action === 'files' ? [] : { name, backup, services, use };
  });

  const waiting = new Set(unpaused.flatMap(({ services }) => services));
  for (const service of waiting) await suspendService({ engine }, service, {});
  await drill.activate();

  const context = { ws, engine, constraintsFor: async () => [] };
  const stopped: string[] = [];
  for (const { name, backup, services, use } of unpaused)
    try {
      if (use.action === 'hold') {
        held.push(name);
        throw new BeltError(
          'partly',
          `It was saved without a pause, and no service loads a dump with ${LOAD_LABEL}. Add the labels for a dump, or pass --accept-unpaused.`,
        );
      }
      await usableSource(context, name, backup, use).stage(node, report);
      node.grants.add([overwriteVolume(node.machine, backup.source)], 'own');
      await activateData(node, backup, await nameForReplaced(node, backup.source, ws.ports.now()));
    } catch (error) {
      // The advice of a failed load is about the drill's machine, which is about to be deleted.
      const { message, cause } = failureIn(error);
      problems.push(`The ${describeData(name)} is not usable. ${isBeltError(cause) ? cause.message : message}`);
      stopped.push(...services.map((service) => service.name));
    }

  for (const service of waiting) if (!stopped.includes(service.name)) await startService({ engine }, service);
  return stopped;
}
