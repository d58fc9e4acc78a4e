/**
 * The `local` driver: machines that are folders and loopback addresses on this box, for the first minute and for tests.
 * A thin client of the host process, which plays the cloud.
 */
import * as v from 'valibot';
import { isBeltError, type Outcome } from '../../src/errors.ts';
import { withRetry, type RetryPolicy } from '../../src/concurrency/retry.ts';
import type { ClusterName, ClusterTag, Machine } from '../../src/machines/machine.ts';
import { throwFailure } from '../../src/machines/outcome-error.ts';
import { done, failed } from '../../src/machines/outcome.ts';
import type { Created, CreateOrder, Driver, PowerAction, Problem } from '../../src/provision/driver.ts';
import { askHost, type HostLocation } from './host-client.ts';
import { loadRecords, machineIds, machineOf } from './machine-record.ts';
import { localHome, LocalOptions, MAX_HOME_BYTES } from './options.ts';
import { createdSchema, fromWire, machineSchema, outcomeSchema, type LocalRequest } from './protocol.ts';
import { LOCAL_TYPES, memoryMbOf } from './types.ts';

/** A host that went away is started anew by the next try: calls to this computer need no long retries. */
const RETRY: RetryPolicy = { attempts: 3, baseMs: 50, capMs: 500, budgetMs: 2_000, downMs: 2_000 };

/** A driver on the machines of one home. Default: the user's own. */
export function createDriver(options: LocalOptions = v.parse(LocalOptions, {})): Driver {
  const location: HostLocation = {
    home: localHome(options, process.env),
    sshPort: options.ssh_port,
    isPortable: options.portable === true || process.platform !== 'linux',
  };
  const change = (request: LocalRequest, signal: AbortSignal): Promise<Outcome[]> =>
    withRetry(() => outcomes(location, request, signal), signal, { policy: RETRY });
  return {
    name: 'local',
    abilities: { userData: false, resize: true, pause: true, destroys: true, givesAddress: null },
    validate: async () => problems(location.home),
    types: async () => [...LOCAL_TYPES],
    create: (order, signal) => create(location, order, signal),
    list: (cluster, signal) => withRetry(() => list(location, cluster, signal), signal, { policy: RETRY }),
    power: (ids: readonly string[], action: PowerAction, signal) =>
      change({ op: 'power', ids: [...ids], action }, signal),
    resize: async (ids, type, signal) => {
      memoryMbOf(type);
      return change({ op: 'resize', ids: [...ids], type }, signal);
    },
    tag: async ({ id }, tags, _cluster, signal) => throwFailure(await change({ op: 'tag', id, tags }, signal)),
    destroy: (ids, signal) => change({ op: 'destroy', ids: [...ids] }, signal),
  };
}

function problems(home: string): Problem[] {
  const found: Problem[] = [];
  if (process.platform === 'win32')
    found.push({
      key: 'driver',
      message: 'The local driver requires Linux or macOS',
      hint: 'Run belt in WSL.',
    });
  if (Buffer.byteLength(home) > MAX_HOME_BYTES)
    found.push({
      key: 'home',
      message: `${home} is longer than ${MAX_HOME_BYTES} bytes`,
      hint: 'Set BELT_LOCAL_HOME to a shorter path.',
    });
  return found;
}

/** A host that goes away in between is asked again: machines of the order that exist come back as they are. */
async function* create(location: HostLocation, order: CreateOrder, signal: AbortSignal): AsyncGenerator<Created> {
  memoryMbOf(order.type);
  const seen = new Set<string>();
  const request: LocalRequest = {
    op: 'create',
    order: {
      ...order,
      machines: [...order.machines],
      sshPublicKeys: [...order.sshPublicKeys],
      tags: { ...order.tags },
    },
  };
  for (let attempt = 1; ; attempt += 1) {
    try {
      for await (const item of askHost(location, request, signal)) {
        const created = v.parse(createdSchema, item);
        const name = 'failed' in created ? created.failed : created.name;
        if (seen.has(name)) continue;
        seen.add(name);
        yield 'failed' in created ? { failed: created.failed, error: fromWire(created.error) } : created;
      }
      return;
    } catch (error) {
      if (signal.aborted || attempt === RETRY.attempts || !isBeltError(error, 'driver_unavailable')) throw error;
    }
  }
}

async function list(
  location: HostLocation,
  { cluster, clusterId }: ClusterTag | ClusterName,
  signal: AbortSignal,
): Promise<Machine[]> {
  // The host process answers for one cluster; how others' machines are is not asked.
  if (clusterId === null)
    return (await loadRecords(location.home)).records
      .filter((record) => record.cluster === cluster)
      .map((record) => machineOf(record, 'unknown'));
  // Nothing was ever made here: no reason to start a process.
  if (machineIds(location.home).length === 0) return [];
  const machines: Machine[] = [];
  for await (const item of askHost(location, { op: 'list', cluster: { cluster, clusterId } }, signal))
    machines.push(v.parse(machineSchema, item));
  return machines;
}

async function outcomes(location: HostLocation, request: LocalRequest, signal: AbortSignal): Promise<Outcome[]> {
  const results: Outcome[] = [];
  for await (const item of askHost(location, request, signal)) {
    const outcome = v.parse(outcomeSchema, item);
    results.push(outcome.ok ? done(outcome.name, outcome.note) : failed(outcome.name, fromWire(outcome.error)));
  }
  return results;
}
