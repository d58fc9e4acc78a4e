/**
 * Starts a backup's services on one machine of the `docker` driver. The machine belongs to a new cluster, and is cut
 * off from every network before it gets the services and their secrets.
 */
import { randomBytes } from 'node:crypto';

import { lookFor } from '../../../concurrency/poll.ts';
import { assert } from '../../../errors.ts';
import { replaceFileSync } from '../../../files/atomic-file.ts';
import { renderShell } from '../../../files/template.ts';
import type { Machine } from '../../../machines/machine.ts';
import { throwFailure } from '../../../machines/outcome-error.ts';
import type { DataVersion } from '../../../planning/backups/manifest.ts';
import { parseTopology } from '../../../planning/topology/parse.ts';
import { clusterFiles } from '../../../state/cluster.ts';
import { readCurrent, writeCurrent } from '../../../state/home.ts';
import { activateData, holdsData } from '../../../swarm/backups/node-data.ts';
import { quoteMachine } from '../../../swarm/client/agent-errors.ts';
import { putSwarm } from '../../../swarm/recovery/swarm-folder.ts';
import { readServiceStates, type ServiceState } from '../../../swarm/services/read-health.ts';
import { newCluster } from '../../../workspace/new-cluster.ts';
import { withSwarmAccess } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { createMachines } from '../../orders/create-machines.ts';
import { resolveCreateRequest } from '../../orders/create-request.ts';
import { formSwarm } from '../../nodes/form-swarm.ts';
import { volumeAccess } from '../../volumes/volume-access.ts';
import { sourceOf } from '../../backup/data/data-source.ts';
import { restoreLayers } from '../../backup/data/image-layers.ts';
import type { RestoreInputs } from '../restore/restore-inputs.ts';
import { packProxyConfig } from '../../domains/sync-proxies.ts';
import { drillDumps } from './drill-dumps.ts';
import { stringifyExact } from '../../../swarm/client/exact-json.ts';
import type { EngineClient } from '../../../swarm/tasks/read-workload.ts';

export interface ServiceDrill {
  readonly restoreData: (restore: (version: DataVersion) => Promise<void>) => Promise<void>;
  readonly report: (note: string) => void;
  /** Receives what went wrong. */
  readonly problems: string[];
  /** Receives the data whose services stay stopped, because it was saved without a pause. */
  readonly held: string[];
  readonly timeoutMs: number;
}

const MACHINE = 'drill0';

/** Returns the services that run. */
export async function drillServices(sandbox: Workspace, inputs: RestoreInputs, drill: ServiceDrill): Promise<string[]> {
  const { restoreData, report, problems, timeoutMs } = drill;
  const {
    destination,
    entry,
    setup,
    backup: { docker, agents },
  } = inputs;
  assert(docker !== null, 'only a backup with services starts them');
  const name = `drill-${randomBytes(4).toString('hex')}`;
  const settle = (): void => {
    replaceFileSync(clusterFiles(sandbox.home, name).config, 'driver: docker\n');
    writeCurrent(sandbox.home, { ...readCurrent(sandbox.home), cluster: name });
  };
  await newCluster(sandbox.home, name, sandbox.command, sandbox.ports, { settle });
  const resolved = await resolveCreateRequest(sandbox, {
    size: '4gb',
    image: 'debian-13-docker',
    ranges: [MACHINE],
    spot: false,
    timeout: '10m',
  });
  const { failure } = await createMachines(sandbox, resolved, { wait: true, rollback: false });
  if (failure !== null) throw failure;
  throwFailure(await formSwarm(sandbox, { topology: parseTopology('1/1'), names: [MACHINE], drain: false }));
  return withSwarmAccess(sandbox, async (access) => {
    const { swarm, connections, signal } = access;
    const script = { script: renderShell('volumes/drill.sh') };
    await restoreLayers(sandbox, swarm, destination, { images: setup.images, layers: entry.manifest.layers });
    await using node = await volumeAccess(access).open(MACHINE);
    const placed: DataVersion[] = [];
    await restoreData(async (version) => {
      await sourceOf(destination, version).stage(node, report);
      // The copies of further nodes are only verified.
      if (await holdsData(node, version.source)) return node.discard(version.source);

      await activateData(node, version);
      placed.push(version);
    });
    // The proxy requires a configuration to start. Without a controller, nothing contacts a CA or a DNS provider.
    const config = packProxyConfig({ routes: [], certificates: [], thumbprint: '' }, 0);
    await swarm.node(MACHINE, 'node.proxy-configure', { config });
    report('pulling images');
    await node.run('isolate the machine', ['isolate', docker.facts.address, ...setup.serviceImages], script);
    report('starting services');
    const machine = swarm.machine(MACHINE) as Machine;
    await using connection = await connections.connect(machine, signal);
    await putSwarm(
      connection,
      machine,
      {
        folder: docker.folder,
        address: docker.facts.address,
        gone: agents.nodes.flatMap(({ dockerId }) => dockerId ?? []),
      },
      signal,
    );
    await node.run('prepare the services', ['relax_services'], script);
    const engine: EngineClient = async ({ method, path, body }) => {
      const payload = Buffer.from(body === undefined ? '' : stringifyExact(body));
      return JSON.parse(
        (await node.run('call Docker', ['engine_request', method, path], { ...script, payload })) || 'null',
      );
    };
    const activate = (): Promise<string> => node.run('start the services', ['activate_node'], script);
    const copies = new Map(placed.map((one) => [one.name, sourceOf(destination, one, inputs.catalog.entries)]));
    const stopped = await drillDumps(sandbox, { ...drill, node, engine, activate, copies });

    let states: ServiceState[] = [];
    let readings = 0;
    const check = async (): Promise<true | null> => {
      const all = await readServiceStates({ engine }, undefined, { ignoresHistory: true });
      states = all.filter((one) => !stopped.includes(one.name));
      readings = states.every(({ unhealthy }) => unhealthy === null) ? readings + 1 : 0;
      return readings >= 4 || null;
    };
    await lookFor(check, { forMs: timeoutMs, everyMs: 1_000 }, signal);
    for (const { name: service, unhealthy } of states)
      if (unhealthy !== null)
        problems.push(
          `Service ${service} did not start: ${quoteMachine('Docker', unhealthy.error ?? 'it is still starting')}`,
        );
    return states.flatMap((one) => (one.unhealthy === null ? one.name : []));
  });
}
