/** Reads the addresses and MTUs that the machines and Docker have. What does not answer in time is left out. */
import * as v from 'valibot';

import { within } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { isBeltError } from '../../errors.ts';
import { filtered } from '../../planning/docker/objects.ts';
import { OverlayNetwork } from '../../net/address-usage.ts';
import {
  type MachineNetwork,
  type ObservedNetwork,
  type Overlay,
  observedNetwork,
  overlayMtuOf,
} from '../../planning/network/observed.ts';
import type { NetworkPlan } from '../../planning/network/plan.ts';
import { MTU_OPTION } from '../../planning/stacks/convert.ts';
import { validatingGet } from '../../swarm-agent/engine/service-counts.ts';
import type { Swarm } from '../client/swarm.ts';

const READ_MS = 5_000;
/** How many machines are asked, all at once. A larger cluster shows the plan for the others. */
const MACHINES_MAX = 100;

const Overlays = v.array(v.object({ ...OverlayNetwork.entries, Options: v.nullish(v.record(v.string(), v.string())) }));

async function readOverlays(swarm: Swarm, signal: AbortSignal): Promise<Overlay[] | null> {
  const get = validatingGet((path) => swarm.engine({ method: 'GET', path }, within(READ_MS, signal)));
  try {
    const networks = await get(filtered('/networks', { driver: ['overlay'] }), Overlays);
    return networks
      .map(({ Name, IPAM, Options }) => ({
        name: Name,
        subnets: IPAM.Config.map(({ Subnet }) => Subnet),
        mtu: overlayMtuOf(Options?.[MTU_OPTION]),
      }))
      .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  } catch (error) {
    if (signal.aborted || !isBeltError(error)) throw error;
    return null;
  }
}

export async function readNetwork(swarm: Swarm, plan: NetworkPlan, signal: AbortSignal): Promise<ObservedNetwork> {
  const known = new Set(swarm.cache.bootstrapped);
  const names = plan.addresses.map(({ name }) => name).filter((name) => known.has(name));
  const read = (name: string): Promise<MachineNetwork> => swarm.node(name, 'node.network', {}, { timeoutMs: READ_MS });
  const outcomes = await runAll(names.slice(0, MACHINES_MAX), read, { limit: MACHINES_MAX, signal, nameOf: String });
  signal.throwIfAborted();

  const reports = new Map(outcomes.flatMap((one) => (one.ok ? [[one.name, one.value] as const] : [])));
  const hasEngine = [...reports.values()].some(({ engine }) => engine !== null);
  return observedNetwork(plan, reports, hasEngine ? await readOverlays(swarm, signal) : null);
}
