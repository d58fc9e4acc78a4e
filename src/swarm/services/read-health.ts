/** Reads which services run fewer tasks than they should, and why. */
import * as v from 'valibot';

import { within } from '../../concurrency/clock.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import { asHostName } from '../../net/host-name.ts';
import type { ServiceHealth, UnhealthyService } from '../../planning/tasks/service-health.ts';
import {
  countServices,
  type EngineGet,
  type ServiceCount,
  validatingGet,
} from '../../swarm-agent/engine/service-counts.ts';
import type { Swarm } from '../client/swarm.ts';
import { ApiNode, filtered } from '../../planning/docker/objects.ts';
import { isHealthy, isStuck } from '../../planning/docker/health.ts';
import { redact } from '../../input/secrets.ts';
import { readCrashLoops } from './read-crashes.ts';
import { counted } from '../../range/counted.ts';
import { NO_LEADER } from '../client/engine-call.ts';

/** Docker blocks for 20 s when it has no quorum, and a status report must not. */
const TIMEOUT_MS = 10_000;
const ERROR_LENGTH_MAX = 300;

const Nodes = v.array(v.pick(ApiNode, ['ID', 'Description', 'Status']));

interface HealthOptions {
  /** Only count tasks. For a command that has just restarted services, whose earlier crashes are expected. */
  readonly ignoresHistory?: boolean;
  /** Look for crash loops in every service, however many requests that takes. Each has its own time limit. */
  readonly isThorough?: boolean;
}

/** `down`: Docker's ids of the nodes that are down, if already known. Rejects only with `interrupted`. */
export async function tryReadingServices(
  swarm: Pick<Swarm, 'engine'>,
  signal: AbortSignal,
  down?: readonly string[],
  options?: HealthOptions,
): Promise<ServiceState[] | BeltError> {
  let limit = within(TIMEOUT_MS, signal);
  const engine: Swarm['engine'] = (request) => {
    if (options?.isThorough) limit = within(TIMEOUT_MS, signal);
    return swarm.engine(request, limit);
  };

  try {
    return await readServiceStates({ engine }, down, options);
  } catch (error) {
    if (signal.aborted || !isBeltError(error)) throw error;
    const isLate = error.reason !== NO_LEADER && (limit.aborted || error.code === 'interrupted');
    return isLate ? new BeltError('timeout', `Docker did not respond within ${TIMEOUT_MS / 1000}s`) : error;
  }
}

export function serviceHealthOf(services: readonly ServiceState[] | BeltError): ServiceHealth {
  if (isBeltError(services)) return { total: 0, unhealthy: [], error: services.message };
  return { total: services.length, unhealthy: services.flatMap(({ unhealthy }) => unhealthy ?? []), error: null };
}

export async function readServiceHealth(
  swarm: Pick<Swarm, 'engine'>,
  signal: AbortSignal,
  down?: readonly string[],
): Promise<ServiceHealth> {
  return serviceHealthOf(await tryReadingServices(swarm, signal, down, { ignoresHistory: true }));
}

export interface ServiceState extends ServiceCount {
  /** Null for a healthy service. */
  readonly unhealthy: UnhealthyService | null;
  /** Set if the service could be in a crash loop without belt noticing. */
  readonly isHistoryUnread?: boolean;
}

/** A sentence about the services that only look healthy by their task counts, if there are any. */
export function uncheckedLoops(services: readonly ServiceState[]): string[] {
  const { length } = services.filter(({ isHistoryUnread, unhealthy }) => isHistoryUnread && unhealthy === null);
  return length === 0 ? [] : [`Crash loops were not checked for ${counted(length, 'service')} in this large cluster`];
}

/** Every service with its health, sorted by name. Rejects if Docker does not answer. */
export async function readServiceStates(
  swarm: Pick<Swarm, 'engine'>,
  knownDown?: readonly string[],
  { ignoresHistory = false, isThorough = false }: HealthOptions = {},
): Promise<ServiceState[]> {
  const get = validatingGet((path) => swarm.engine({ method: 'GET', path }));
  const readDown = async (): Promise<string[]> =>
    (await get('/nodes', Nodes)).filter(({ Status }) => Status.State !== 'ready').map(({ ID }) => ID);
  let down = knownDown;
  const counts = await countServices(get, async () => (down ??= await readDown()));
  const loops = await readCrashLoops(get, ignoresHistory ? [] : counts, { isThorough });
  const isDown = new Set(down);
  const services = counts.map((one) => {
    // The error of an earlier task is no longer the cause.
    const stuck = one.tasks.find((task) => isStuck(task, isDown, Date.now()));
    const failure = stuck ?? one.failure ?? loops.get(one.name)?.[0];
    return { ...one, failure, isStuck: stuck !== undefined, isHistoryUnread: loops.get(one.name) === null };
  });
  const crashingOf = ({ name }: ServiceCount): number => loops.get(name)?.length ?? 0;

  const short = services.filter((service) => !isHealthy(service) || crashingOf(service) > 0);
  const hostnames = await hostnamesOf(
    get,
    short.flatMap(({ failure }) => failure?.NodeID || []),
  );
  const states = services.map((service): ServiceState => {
    const { name, running, desired, failure, stopped } = service;
    const error =
      stopped ?? (failure ? redact(failure.Status.Err).replace(/\s+/g, ' ').slice(0, ERROR_LENGTH_MAX) : null);
    const node = hostnames.get(failure?.NodeID ?? '') ?? null;
    if (service.isStuck && !isHealthy(service)) {
      const state = `a task is stuck in the state ${failure?.Status.State}`;
      return { ...service, unhealthy: { name, running, desired, error: state, node, isStuck: true } };
    }

    const crashing = crashingOf(service);
    if (crashing > 0) return { ...service, unhealthy: { name, running, desired, error, node, crashing } };
    return { ...service, unhealthy: isHealthy(service) ? null : { name, running, desired, error, node } };
  });
  return states.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

async function hostnamesOf(get: EngineGet, ids: readonly string[]): Promise<Map<string, string>> {
  const nodes = ids.length === 0 ? [] : await get(filtered('/nodes', { id: [...new Set(ids)] }), Nodes);
  return new Map(nodes.map(({ ID, Description }) => [ID, asHostName(Description?.Hostname ?? '') || ID]));
}
