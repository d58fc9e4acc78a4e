/** A driver that is backed by a plugin. The plugin makes single calls; waiting and retrying happen here. */
import { type Pace, realPace } from '../../src/concurrency/clock.ts';
import { fanOut } from '../../src/concurrency/fan-out.ts';
import { LOOK_RETRY } from '../../src/concurrency/retry.ts';
import { BeltError, cmd, failureIn, type Outcome } from '../../src/errors.ts';
import type { Machine, MachineType } from '../../src/machines/machine.ts';
import { done, failed } from '../../src/machines/outcome.ts';
import { cannotPause, changeMachines, type MachineChange, powerGoal } from '../../src/provision/change.ts';
import { type Driver, type PowerAction, type Problem, problemOf } from '../../src/provision/driver.ts';
import { PluginClient } from './client.ts';
import { createMachines } from './create.ts';
import { describePlugin } from './describe.ts';
import type { PluginOptions } from './options.ts';
import { TAG } from './protocol.ts';
import type { Plugin } from './run.ts';

const POLL_MS = 5_000;
const SETTLE_MS = 600_000;
const GONE = 'already gone';

/** Runs the plugin's `describe`, and throws as that does. */
export async function createDriver(plugin: Plugin, options: PluginOptions, pace: Pace = realPace): Promise<Driver> {
  const description = await describePlugin(plugin);
  const client = new PluginClient(plugin, description, options, pace);
  const { methods, userData } = description;
  const tag: Driver['tag'] = async ({ id }, tags, _cluster, signal) => {
    await client.call('tag', { id, tags }, signal, LOOK_RETRY);
  };
  return {
    ...(methods.includes('tag') && { tag }),
    name: plugin.name,
    abilities: { userData, resize: methods.includes('resize'), pause: false, destroys: true, givesAddress: null },
    validate: (signal) => validate(client, signal),
    types: (signal) => listSizes(client, signal),
    create: (order, signal) => createMachines(client, order, signal),
    list: ({ cluster, clusterId }, signal) =>
      client.list(clusterId === null ? { [TAG.cluster]: cluster } : { [TAG.clusterId]: clusterId }, signal, LOOK_RETRY),
    power: (ids, action, signal) => power(client, ids, action, signal),
    resize: (ids, size, signal) => resize(client, ids, size, signal),
    destroy: (ids, signal) => destroy(client, ids, signal),
  };
}

/** A list that matches nothing tests the credentials and the options. */
async function validate(client: PluginClient, signal: AbortSignal): Promise<Problem[]> {
  const { regions } = client.description;
  const { region } = client.options;
  if (region !== undefined && regions.length > 0 && !regions.includes(region))
    return [{ key: 'region', message: `Unknown region ${region} (available: ${regions.join(', ')})` }];
  try {
    await client.list({ [TAG.clusterId]: '0'.repeat(32) }, signal, LOOK_RETRY);
    return [];
  } catch (error) {
    return [problemOf(error, () => null)];
  }
}

async function listSizes(client: PluginClient, signal: AbortSignal): Promise<MachineType[]> {
  if (!client.description.methods.includes('sizes')) return [];
  return (await client.call('sizes', {}, signal, LOOK_RETRY)).flatMap(({ size }) => size ?? []);
}

/** Calls `method` for each machine that needs it, and polls `list` until the machine has changed. */
async function change(
  client: PluginClient,
  ids: readonly string[],
  [method, params]: readonly ['power' | 'resize' | 'destroy', object],
  goal: Omit<MachineChange<Machine>, 'send'>,
  signal: AbortSignal,
): Promise<Outcome[]> {
  const { plugin, description, pace } = client;
  if (method !== 'destroy' && !description.methods.includes(method)) {
    const message = `Plugin belt-driver-${plugin.name} does not support ${method}`;
    return ids.map((id) => failed(id, new BeltError('driver', message, { hint: cmd`belt driver ls` })));
  }
  const cloud = {
    noun: 'machine',
    fetch: async () => ({ found: new Map((await client.list({}, signal)).map((machine) => [machine.id, machine])) }),
    pace,
    concurrency: description.concurrency,
    pollMs: POLL_MS,
    settleMs: SETTLE_MS,
    lagMs: description.listLagSeconds * 1000,
  };
  const send: MachineChange<Machine>['send'] = ([id]) => client.call(method, { id, ...params }, signal);
  return (await changeMachines(cloud, ids, { ...goal, send }, signal)).outcomes;
}

async function power(
  client: PluginClient,
  ids: readonly string[],
  action: PowerAction,
  signal: AbortSignal,
): Promise<Outcome[]> {
  if (action === 'pause' || action === 'unpause') return cannotPause(ids, 'Driver plugins cannot pause a machine');
  const goal = powerGoal<Machine>(action, ({ status }) => status);
  return change(client, ids, ['power', { action }], goal, signal);
}

function resize(client: PluginClient, ids: readonly string[], size: string, signal: AbortSignal): Promise<Outcome[]> {
  const goal: Omit<MachineChange<Machine>, 'send'> = {
    targetState: size,
    skipNote: (machine) => (machine.size === size ? `already ${size}` : null),
    isReached: (machine) => machine?.size === size,
    isBusy: ({ status }) => status === 'new',
  };
  return change(client, ids, ['resize', { size }], goal, signal);
}

async function destroy(client: PluginClient, ids: readonly string[], signal: AbortSignal): Promise<Outcome[]> {
  const goal: Omit<MachineChange<Machine>, 'send'> = {
    targetState: 'destroyed',
    skipNote: () => null,
    isReached: (machine) => machine === undefined,
    whenMissing: (id) => done(id, GONE),
  };
  const outcomes = new Map((await change(client, ids, ['destroy', {}], goal, signal)).map((one) => [one.name, one]));
  // belt is about to forget these machines, and a faulty `list` must not leave them running.
  const unlisted = [...outcomes.values()].filter((outcome) => outcome.ok && outcome.note === GONE);
  const confirm = ({ name: id }: Outcome): Promise<Outcome[]> =>
    client.call('destroy', { id }, signal).then(
      () => [],
      (error: unknown) => [failed(id, failureIn(error))],
    );
  for await (const one of fanOut(unlisted, client.description.concurrency, confirm)) outcomes.set(one.name, one);
  return [...outcomes.values()];
}
