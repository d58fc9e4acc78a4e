/** Compares the nodes with the settings that a bootstrap applies, such as `engine_config`, and applies them. */
import { hash } from 'node:crypto';

import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import { type BeltError, failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { outcomeError, throwFailure } from '../../machines/outcome-error.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { machineSettingsRecord } from '../../swarm/records/machine-settings.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import { agentCache, withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { KindPlan, ResourceChange } from '../declaration/resource-kind.ts';

const KEYS = [
  ...(['engine_config', 'machine_proxy', 'nfs', 'certificate_lifetime', 'raft', 'peered_networks'] as const),
  ...(['advertise_address', 'listen_address', 'data_path_address'] as const),
];
/** The steps of a bootstrap that these keys affect. The others would upgrade the agent or Docker. */
const STEPS = ['proxy', 'engine-config', 'nfs', 'configuration'];

/** Empty for the defaults, which a cluster without the record has. */
async function digestOf(ws: Workspace): Promise<string> {
  const { top, blocks } = await ws.settings();
  const values = [...KEYS.map((key) => top[key]?.value), blocks['generic']?.['network']?.value];
  return values.every((value) => value === undefined) ? '' : hash('sha256', JSON.stringify(values)).slice(0, 16);
}

interface Comparison {
  readonly outcomes: readonly Outcome<Bootstrapped>[];
  /** The nodes that are down. */
  readonly unchecked: readonly string[];
}

function runSteps(ws: Workspace, names: readonly string[]): Promise<Outcome<Bootstrapped>[]> {
  const { dryRun } = ws.choice;
  const choice = { dryRun, only: dryRun ? STEPS : [...STEPS, 'start'] };
  return withSwarmAccess(ws, (access, { store }) => {
    const machines = names.flatMap((name) => store.state.machines[name] ?? []);
    const title = dryRun ? 'comparing the settings' : 'applying the settings';
    return ws.during('bootstrap', title, machines.length, (report) =>
      bootstrapAll({ ...access, onBootstrapped: undefined }, machines, choice, report),
    );
  });
}

/** Null if the nodes had these settings when they were last compared. */
async function compare(ws: Workspace, swarm: Swarm): Promise<Comparison | null> {
  if ((await machineSettingsRecord.value(swarm)).digest === (await digestOf(ws))) return null;

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const ready = nodes.filter(isAgentReady).map(({ name }) => name);
  const unchecked = nodes.flatMap((node) => (isAgentReady(node) ? [] : node.name));
  return { outcomes: await runSteps(ws.with({ dryRun: true }), ready), unchecked };
}

/** The machines by each text that `textsOf` returns for them. */
function rangesBy(
  outcomes: Comparison['outcomes'],
  textsOf: (result: Bootstrapped) => readonly string[],
): [string, string][] {
  const pairs = outcomes.flatMap((one) => (one.ok ? textsOf(one.value).map((text) => ({ text, name: one.name })) : []));
  return [...Map.groupBy(pairs, ({ text }) => text)].map(([text, same]) => [
    text,
    compressNames(same.map(({ name }) => name)),
  ]);
}

const wait = (why: string, next: readonly string[]): Wait => ({
  group: null,
  why,
  forMs: null,
  next: beltCommand(next),
});

function waitsOf({ outcomes, unchecked }: Comparison): Wait[] {
  const skipped = rangesBy(outcomes, ({ skippedConfig = [] }) =>
    skippedConfig.length > 0 ? [skippedConfig.join(', ')] : [],
  );
  const waits = skipped.map(([keys, range]) => {
    const command = ['bootstrap', '--restart-engine', range];
    return wait(
      `engine_config (${keys}) awaits a restart of Docker Engine on ${range}. Run: ${beltCommand(command)}`,
      command,
    );
  });

  const failure = outcomeError(outcomes, 'compared with the settings');
  if (failure !== null) waits.push(wait(failure.message, ['plan']));
  if (unchecked.length > 0)
    waits.push(
      wait(`The settings of ${compressNames(unchecked)} cannot be compared while it is down`, ['swarm', 'status']),
    );
  return waits;
}

/** The network of a running swarm only changes in a migration, which drains every node. */
async function networkWaits(ws: Workspace): Promise<Wait[]> {
  const { network } = networkSettings(await ws.settings());
  const current = agentCache(ws.cluster().files).network;
  if (network === 'auto' || current === null || current === network) return [];

  const command = ['network', 'migrate', network];
  return [wait(`network is ${network}, but the swarm uses ${current}. Run: ${beltCommand(command)}`, command)];
}

export async function planMachineSettings(ws: Workspace): Promise<KindPlan> {
  if (!clusterExists(ws.home, ws.clusterName) || agentCache(ws.cluster().files).managers.length === 0)
    return { changes: [] };

  const comparison = await withSwarm(ws, ws.cluster(), (swarm) => compare(ws, swarm)).catch(failureIn);
  // This folder may lack the keys for a login.
  if (isBeltError(comparison))
    return {
      changes: [],
      waits: [wait(`Failed to compare the machines' settings: ${comparison.message}`, ['doctor'])],
    };

  const planned = rangesBy(comparison?.outcomes ?? [], (result) => result.planned.map(({ does }) => does));
  return {
    changes: planned.map(
      ([does, name]): ResourceChange => ({
        kind: 'machine',
        name,
        change: 'update',
        summary: `Machine ${name}: ${does}`,
      }),
    ),
    waits: [...(comparison === null ? [] : waitsOf(comparison)), ...(await networkWaits(ws))],
  };
}

/** Requires the lease. It never restarts an engine, because that would stop its containers. */
export async function applyMachineSettings(ws: Workspace, swarm: Swarm): Promise<void> {
  const comparison = await compare(ws, swarm);
  if (comparison === null) return;

  const names = comparison.outcomes.flatMap((one) => (one.ok && one.value.planned.length > 0 ? one.name : []));
  const failureOf = (outcomes: Comparison['outcomes']): BeltError | null => outcomeError(outcomes, 'updated');
  if (names.length > 0) throwFailure(await withHooks(ws, { bootstrap: names }, () => runSteps(ws, names), failureOf));

  if (waitsOf(comparison).length > 0) return;
  const digest = await digestOf(ws);
  await machineSettingsRecord.update(swarm, () => ({ digest }));
}

export async function remainingSettings(ws: Workspace): Promise<readonly Wait[]> {
  return (await digestOf(ws)) === '' ? networkWaits(ws) : ((await planMachineSettings(ws)).waits ?? []);
}
