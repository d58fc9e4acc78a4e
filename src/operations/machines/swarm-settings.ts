/** The settings that `belt apply` cannot change in a running swarm. Each stays a difference until the swarm has it. */
import * as v from 'valibot';

import { runAll } from '../../concurrency/run-all.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { DATA_PATH_PORT } from '../../net/ports.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';
import { type FixedDifference, fixedDifferences, type FixedSettings } from '../../planning/network/fixed-settings.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { compressNames } from '../../range/compress.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { validatingGet } from '../../swarm-agent/engine/service-counts.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';
import { dockerNetwork, networkSettings } from '../../workspace/network/network-settings.ts';
import { agentCache, engineOf, engineSpec, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';

const CONCURRENCY = 50;

/** Docker omits the fields that have their defaults. */
const ApiSwarm = v.object({
  DefaultAddrPool: v.pipe(
    v.nullish(v.array(v.string()), []),
    v.transform((pools) => (pools.length > 0 ? pools : ['10.0.0.0/8'])),
  ),
  SubnetSize: v.optional(v.number(), 24),
  DataPathPort: v.optional(v.number(), DATA_PATH_PORT),
});

export const settingWait = (why: string, next: readonly string[]): Wait => ({
  group: null,
  why,
  forMs: null,
  next: beltCommand(next),
});

/** A difference whose text ends with the command that removes it. */
export const waitForCommand = (why: string, command: readonly string[]): Wait =>
  settingWait(`${why}. Run: ${beltCommand(command)}`, command);

/** The network of a running swarm only changes in a migration, which drains every node. */
async function networkWaits(ws: Workspace): Promise<Wait[]> {
  const { network } = networkSettings(await ws.settings());
  const current = agentCache(ws.cluster().files).network;
  if (network === 'auto' || current === null || current === network) return [];
  return [waitForCommand(`network is ${network}, but the swarm uses ${current}`, ['network', 'migrate', network])];
}

/** `engine: none` installs nothing and removes nothing, so a node that has Docker is no difference. */
async function engineWaits(ws: Workspace, swarm: Swarm, rows: readonly NodeRow[]): Promise<Wait[]> {
  const spec = await engineSpec(ws);
  const differs = ({ name, engine }: NodeRow): boolean => {
    const machine = swarm.machine(name);
    return machine !== undefined && engine !== 'docker' && engineOf(machine, spec).kind === 'docker';
  };
  const range = compressNames(rows.filter(differs).map(({ name }) => name));
  if (range === '') return [];

  return [waitForCommand(`engine is set, but no Docker Engine runs on ${range}`, ['bootstrap', range])];
}

export async function readFixedDifferences(swarm: Swarm, wanted: FixedSettings): Promise<FixedDifference[]> {
  const actual = await validatingGet((path) => swarm.engine({ method: 'GET', path }))('/swarm', ApiSwarm);
  return fixedDifferences(wanted, actual);
}

async function fixedWaits(ws: Workspace, swarm: Swarm): Promise<Wait[]> {
  const { pools, dataPathPort } = dockerNetwork(await ws.settings()) ?? {};
  if (pools === undefined && dataPathPort === undefined) return [];

  const differences = await readFixedDifferences(swarm, { pools, dataPathPort });
  return differences.map(({ key, wanted, actual: value }) =>
    settingWait(`${key} is ${wanted}, but Docker cannot change it in a running swarm. Set it back to ${value}.`, [
      'cluster',
      'update',
      `${key}=${value}`,
    ]),
  );
}

/** An engine keeps the address with which it joined. */
async function addressWaits(ws: Workspace, swarm: Swarm, rows: readonly NodeRow[]): Promise<Wait[]> {
  if (networkSettings(await ws.settings()).selectors.advertise === undefined) return [];

  const names = rows.filter(isAgentReady).map(({ name }) => name);
  const options = { limit: CONCURRENCY, signal: ws.signal, nameOf: String };
  const outcomes = await runAll(names, (name) => swarm.node(name, 'node.network', {}), options);
  const failure = outcomeError(outcomes, 'compared with advertise_address');
  if (failure !== null) throw failure;

  const outdated = outcomes.filter((one) => one.ok && one.value.engine !== (one.value.wanted?.advertise ?? null));
  const range = compressNames(outdated.map(({ name }) => name));
  const why = `Docker on ${range} does not use the address that advertise_address selects`;
  return range === '' ? [] : [waitForCommand(why, ['doctor', '--fix'])];
}

async function compare(ws: Workspace, swarm: Swarm): Promise<Wait[]> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const engines = nodes.filter(({ engine }) => engine === 'docker');
  const waits = await engineWaits(ws, swarm, nodes);
  if (engines.length === 0) return waits;
  return [...waits, ...(await fixedWaits(ws, swarm)), ...(await addressWaits(ws, swarm, engines))];
}

/** Asks the swarm only about the keys that are set. */
export async function swarmSettingWaits(ws: Workspace): Promise<Wait[]> {
  const settings = await ws.settings();
  const waits = await networkWaits(ws);
  if (settings.top.engine === undefined && dockerNetwork(settings) === undefined) return waits;

  const found = await withSwarm(ws, ws.cluster(), (swarm) => compare(ws, swarm)).catch(failureIn);
  if (!isBeltError(found)) return [...waits, ...found];
  return [...waits, settingWait(`Failed to compare the swarm's settings: ${found.message}`, ['doctor'])];
}
