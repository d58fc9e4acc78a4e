/** Compares the nodes with the settings that a bootstrap applies, such as `engine_config`, and applies them. */
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';

import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import { type BeltError, failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { outcomeError, throwFailure } from '../../machines/outcome-error.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { machineSettingsRecord } from '../../swarm/records/machine-settings.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { agentCache, engineSpec, withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { KindPlan, ResourceChange } from '../declaration/resource-kind.ts';
import { renderShell } from '../../files/template.ts';
import { machineShell, onHosts } from '../hosts/host-shells.ts';
import { settingWait, swarmSettingWaits, waitForCommand } from './swarm-settings.ts';

const KEYS = [
  ...(['engine_config', 'machine_proxy', 'nfs', 'certificate_lifetime', 'raft', 'peered_networks'] as const),
  ...(['advertise_address', 'listen_address', 'data_path_address'] as const),
];
/** The steps of a bootstrap that these keys affect. The others would upgrade the agent or Docker. */
const STEPS = ['proxy', 'engine-config', 'nfs', 'firewall', 'configuration'];

/** The version to suggest for Docker's own packages. */
const DOCKER_CE_VERSION = '29';

/**
 * Empty for the defaults, which a cluster without the record has. The part before a `+` covers {@link KEYS}, and the rest
 * the settings that do not require their steps.
 */
async function digestOf(ws: Workspace): Promise<string> {
  const { top, blocks } = await ws.settings();
  const values = [...KEYS.map((key) => top[key]?.value), blocks['generic']?.['network']?.value];
  const ofKeys = values.every((value) => value === undefined)
    ? ''
    : hash('sha256', JSON.stringify(values)).slice(0, 16);

  const others = [await wantedSource(ws), top.rename_hosts?.value === true ? 'renamed' : undefined];
  return [ofKeys, ...others.filter((value) => value !== undefined)].join('+');
}

/** The steps of a bootstrap whose settings may have changed since the digest `stored`. */
async function stepsSince(ws: Workspace, stored: string): Promise<string[]> {
  const [ofKeys, ...others] = (await digestOf(ws)).split('+');
  const steps = stored.split('+')[0] === ofKeys ? [] : STEPS;
  return others.includes('renamed') ? ['hostname', ...steps] : steps;
}

interface Comparison {
  readonly steps: readonly string[];
  readonly outcomes: readonly Outcome<Bootstrapped>[];
  /** The nodes that are down. */
  readonly unchecked: readonly string[];
  /** The nodes whose engine is from other packages than `engine` names. */
  readonly sourceWaits: readonly Wait[];
  /** When the newest node joined. */
  readonly joinedAt: string | undefined;
  /** Whether every node that may have lacked the loopback registries was compared. */
  readonly hasLoopback: boolean;
}

async function runSteps(
  ws: Workspace,
  steps: readonly string[],
  names: readonly string[],
): Promise<Outcome<Bootstrapped>[]> {
  if (steps.length === 0) return [];

  const { dryRun } = ws.choice;
  const choice = { dryRun, only: dryRun ? steps : [...steps, 'start'] };
  return withSwarmAccess(ws, (access, { store }) => {
    const machines = names.flatMap((name) => store.state.machines[name] ?? []);
    const title = dryRun ? 'comparing the settings' : 'applying the settings';
    return ws.during('bootstrap', title, machines.length, (report) =>
      bootstrapAll({ ...access, onBootstrapped: undefined }, machines, choice, report),
    );
  });
}

/** The packages that `engine` names, if it names any. */
async function wantedSource(ws: Workspace): Promise<string | undefined> {
  const { engine, engine_install_url: script } = (await ws.settings()).top;
  return engine === undefined || engine.value === 'none' || script !== undefined ? undefined : String(engine.value);
}

/** Other packages require a drain and a restart, so the change is left to `belt swarm upgrade`. */
async function compareSources(ws: Workspace, names: readonly string[]): Promise<Wait[]> {
  const wanted = await wantedSource(ws);
  if (wanted === undefined) return [];

  const machines = names.flatMap((name) => ws.cluster().state.machines[name] ?? []);
  const script = renderShell('engine/package-source.sh');
  const outcomes = await onHosts(ws, machines, (machine) => machineShell(ws, machine)(script, 'user'));
  const failure = outcomeError(outcomes, 'compared with the setting engine');
  if (failure !== null) return [settingWait(failure.message, ['plan'])];

  const differs = (output: string): boolean => (/^belt: source (\S+)$/m.exec(output)?.[1] ?? wanted) !== wanted;
  const others = outcomes.flatMap((one) => (one.ok && differs(one.value) ? [one] : []));
  if (others.length === 0) return [];

  const range = compressNames(others.map(({ name }) => name));
  const offered = /^belt: distribution (\d+)$/m.exec(others[0]?.value ?? '')?.[1] ?? DOCKER_CE_VERSION;
  const version = (await engineSpec(ws)).version || offered;
  const why = `engine is ${wanted}, but Docker Engine on ${range} is from other packages`;
  return [waitForCommand(why, ['swarm', 'upgrade', '--engine', version, range])];
}

/** A bootstrap skips keys of `engine_config` where Docker already runs, so a node may join without them. */
async function checksNewNodes(ws: Workspace): Promise<boolean> {
  return (await ws.settings()).top.engine_config !== undefined && existsSync(ws.cluster().files.sshKey);
}

/** Whether a daemon.json may list insecure registries: from an earlier `engine_config`, or from the server's owner. */
function mayListRegistries(ws: Workspace, wasConfigured: boolean): boolean {
  const { files, state } = ws.cluster();
  const hasOwnServers = Object.values(state.machines).some(({ driver }) => usesOwnServers(driver));
  return (wasConfigured || hasOwnServers) && existsSync(files.sshKey);
}

/** Null if the nodes had these settings when they were last compared, and no new node may lack them. */
async function compare(ws: Workspace, swarm: Swarm): Promise<Comparison | null> {
  const { digest, joinedAt: comparedUntil = '', hasLoopback = false } = await machineSettingsRecord.value(swarm);
  const isChanged = digest !== (await digestOf(ws));
  const checksNew = await checksNewNodes(ws);
  const checksLoopback = !hasLoopback && mayListRegistries(ws, comparedUntil !== '');
  if (!isChanged && !checksNew && !checksLoopback) return null;

  const { nodes: all } = await swarm.cluster('cluster.nodes', {});
  const joined = checksNew ? all.filter((node) => node.engine === 'docker' && node.joinedAt > comparedUntil) : [];
  const unrepaired = checksLoopback ? all.filter(({ engine }) => engine === 'docker') : [];
  const configured = [...new Set([...joined, ...unrepaired.filter(isAgentReady)])];
  if (!isChanged && configured.length === 0) return null;

  const nodes = isChanged ? all : configured;
  const steps = isChanged ? await stepsSince(ws, digest) : [];
  const allSteps = configured.length > 0 ? [...new Set([...steps, 'engine-config'])] : steps;

  const ready = nodes.filter(isAgentReady).map(({ name }) => name);
  const engines = nodes.flatMap((node) => (isAgentReady(node) && node.engine === 'docker' ? node.name : []));
  return {
    steps: allSteps,
    outcomes: await runSteps(ws.with({ dryRun: true }), allSteps, ready),
    unchecked: nodes.flatMap((node) => (isAgentReady(node) ? [] : node.name)),
    sourceWaits: isChanged ? await compareSources(ws, engines) : [],
    joinedAt: all
      .map(({ joinedAt }) => joinedAt)
      .sort()
      .at(-1),
    hasLoopback: hasLoopback || (existsSync(ws.cluster().files.sshKey) && unrepaired.every(isAgentReady)),
  };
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

function waitsOf({ outcomes, unchecked, sourceWaits }: Comparison): Wait[] {
  const skipped = rangesBy(outcomes, ({ skippedConfig = [] }) =>
    skippedConfig.length > 0 ? [skippedConfig.join(', ')] : [],
  );
  const waits = skipped.map(([keys, range]) =>
    waitForCommand(`engine_config (${keys}) awaits a restart of Docker Engine on ${range}`, [
      'bootstrap',
      '--restart-engine',
      range,
    ]),
  );
  waits.push(...sourceWaits);

  const failure = outcomeError(outcomes, 'compared with the settings');
  if (failure !== null) waits.push(settingWait(failure.message, ['plan']));
  if (unchecked.length > 0)
    waits.push(
      settingWait(`The settings of ${compressNames(unchecked)} cannot be compared while it is down`, [
        'swarm',
        'status',
      ]),
    );
  return waits;
}

export async function planMachineSettings(ws: Workspace): Promise<KindPlan> {
  if (!clusterExists(ws.home, ws.clusterName) || agentCache(ws.cluster().files).managers.length === 0)
    return { changes: [] };

  // The nodes' differences follow from the settings, and only a folder with the keys can log in to find them.
  const digest = await digestOf(ws);
  const terms = digest === '' ? [] : [`machine settings ${digest}`];
  const comparison = await withSwarm(ws, ws.cluster(), (swarm) => compare(ws, swarm)).catch(failureIn);
  // This folder may lack the keys for a login.
  if (isBeltError(comparison))
    return {
      changes: [],
      terms,
      waits: [settingWait(`Failed to compare the machines' settings: ${comparison.message}`, ['doctor'])],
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
    terms,
    waits: [...(comparison === null ? [] : waitsOf(comparison)), ...(await swarmSettingWaits(ws))],
  };
}

/** Requires the lease. It never restarts an engine, because that would stop its containers. */
export async function applyMachineSettings(ws: Workspace, swarm: Swarm): Promise<void> {
  const comparison = await compare(ws, swarm);
  if (comparison === null) return;

  const names = comparison.outcomes.flatMap((one) => (one.ok && one.value.planned.length > 0 ? one.name : []));
  const failureOf = (outcomes: Comparison['outcomes']): BeltError | null => outcomeError(outcomes, 'updated');
  if (names.length > 0)
    throwFailure(await withHooks(ws, { bootstrap: names }, () => runSteps(ws, comparison.steps, names), failureOf));

  if (waitsOf(comparison).length > 0) return;
  const digest = await digestOf(ws);
  const { joinedAt, hasLoopback } = comparison;
  await machineSettingsRecord.update(swarm, () => ({ digest, joinedAt, hasLoopback }));
}

export async function remainingSettings(ws: Workspace): Promise<readonly Wait[]> {
  return (await digestOf(ws)) === '' ? swarmSettingWaits(ws) : ((await planMachineSettings(ws)).waits ?? []);
}
