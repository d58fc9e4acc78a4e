/** Determines what an upgrade must change on each machine, and rejects what a driver or repository cannot do. */
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { memoryOfSize, resolveResize, resolveSize } from '../../provision/sizes.ts';
import { compressNames } from '../../range/compress.ts';
import type { EngineSource } from '../../swarm/upgrade/engine-packages.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import { systemState } from '../../swarm/upgrade/system-packages.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { NodeChangeContext } from '../nodes/change-nodes.ts';
import { type EngineChange, engineChanges } from './engine-changes.ts';
import { usesImage } from './image-tag.ts';

export interface UpgradeOptions {
  readonly names: readonly string[];
  /** Upgrade the agent and its runtime to this release. */
  readonly agent: boolean;
  /** The engine version or version prefix (`26.1`) from the machines' repositories. Null keeps the current one. */
  readonly engine: string | null;
  /** Update all system packages except the engine, and reboot if that is required. */
  readonly os: boolean;
  readonly reboot: boolean;
  /** A size as `create` accepts it. Null keeps the current size. */
  readonly size: string | null;
  /** The image to recreate the machines from. Null keeps the machines. */
  readonly image: string | null;
  /** Drain a node before a step that would stop its containers. */
  readonly drain: boolean;
  /** How many workers to upgrade at once after the first: a number, or a percentage of those named. */
  readonly parallel: string;
  /** How long a node must be healthy before the next one is changed. */
  readonly healthyForMs: number;
  readonly force: boolean;
  /** Accepts a loss of quorum as `force` does, but no loss of data. */
  readonly allowQuorumLoss?: boolean;
}

/** The bootstrap steps that upgrade the agent. */
export const AGENT_STEPS = ['runtime', 'agent', 'configuration', 'service', 'start'] as const;
/** How many machines are checked concurrently. */
const CONCURRENCY = 10;

/** The pending changes, by machine. */
export interface PendingChanges {
  readonly agents: readonly string[];
  readonly engines: ReadonlyMap<string, EngineChange>;
  readonly systems: readonly string[];
  /** The target instance type of each machine. */
  readonly sizes: ReadonlyMap<string, string>;
  /** Machines that have a different image. */
  readonly images: readonly string[];
}

/**
 * Throws `usage` for a change that a machine's driver does not support, or the cloud's error for an unknown size. Calls
 * no agent, so it fails fast.
 */
export async function requireSupported(ws: WorkspaceView, request: UpgradeOptions): Promise<void> {
  const { names, engine, os, size, image } = request;
  const records = ws.cluster().state.machines;
  const machines = names.flatMap((name) => records[name] ?? []);
  const refuse = (driver: string, why: string): BeltError =>
    new BeltError('usage', `Cannot upgrade ${rangeOfDriver(machines, driver)}: ${why}. Nothing was changed.`, {
      hint: { commands: [cmd`belt swarm upgrade --agent --dry-run ${compressNames(names)}`], verbatim: true },
    });
  if ((engine !== null || os) && machines.some(({ driver }) => driver === 'local'))
    throw refuse('local', "machines of the local driver share this computer's packages");
  if (size === null && image === null) return;
  for (const { name, abilities } of await ws.drivers(machines.map(({ driver }) => driver))) {
    if (image !== null && !abilities.destroys) throw refuse(name, 'belt cannot recreate hosts that it did not create');
    if (size !== null && !abilities.resize) throw refuse(name, 'belt cannot resize hosts that it did not create');
  }
  if (size !== null) await typesFor(ws, size, machines, image !== null);
}

function rangeOfDriver(machines: readonly Machine[], driver: string): string {
  return compressNames(machines.filter((one) => one.driver === driver).map(({ name }) => name));
}

/** Resolves the target instance type of each machine. Throws `usage` or `driver_capacity`. */
async function typesFor(
  ws: WorkspaceView,
  size: string,
  machines: readonly Machine[],
  isRecreated: boolean,
): Promise<ReadonlyMap<string, string>> {
  const types = new Map<string, string>();
  for (const [name, group] of Map.groupBy(machines, ({ driver }) => driver)) {
    const listed = await (await ws.driver(name)).types(ws.signal);
    const regions = [...new Set(group.map(({ region }) => region))];
    const { type, pricePerHour } = isRecreated
      ? resolveSize(listed, size, regions)
      : resolveResize(listed, size, group);
    // The cheapest type changes with prices and stock, which is no reason to resize a machine of that size.
    const hasSize = ({ memoryMb }: Machine): boolean =>
      pricePerHour !== null && memoryMb !== null && memoryMb === memoryOfSize(size);
    for (const machine of group) types.set(machine.name, hasSize(machine) ? machine.size : type);
  }
  return types;
}

/** Returns the pending changes. Throws `usage` for an unavailable engine version, or the first machine's error. */
export async function pendingChanges(
  ws: WorkspaceView,
  { agent, engine, os, size, image }: UpgradeOptions,
  context: NodeChangeContext,
  machines: readonly Machine[],
): Promise<PendingChanges> {
  const types = size === null ? new Map<string, string>() : await typesFor(ws, size, machines, image !== null);
  return {
    agents: agent ? await olderAgents(context, machines) : [],
    engines: engine === null ? new Map() : await engineChanges(context, machines, engine, await sourceOf(ws)),
    systems: os ? await outdatedSystems(context, machines) : [],
    sizes: new Map([...types].filter(([name, type]) => machines.find((one) => one.name === name)?.size !== type)),
    images: image === null ? [] : machines.filter((one) => !usesImage(one, image)).map(({ name }) => name),
  };
}

/** Returns the package source set by `engine:`. Null if unset, so each machine keeps its own. */
async function sourceOf(ws: WorkspaceView): Promise<EngineSource | null> {
  const { engine } = (await ws.settings()).top;
  if (engine?.value === 'docker-ce') return 'docker-ce';
  return engine?.value === 'docker' ? 'docker.io' : null;
}

/** Returns the machines whose agent, runtime or unit differs from this release. Throws if one cannot be checked. */
async function olderAgents({ access }: NodeChangeContext, machines: readonly Machine[]): Promise<string[]> {
  const checks = await bootstrapAll(access, machines, { dryRun: true, only: AGENT_STEPS }, () => undefined);
  return checks.flatMap((outcome) => {
    if (!outcome.ok) throw outcome.error;
    return outcome.value.planned.length > 0 ? [outcome.name] : [];
  });
}

async function outdatedSystems({ access }: NodeChangeContext, machines: readonly Machine[]): Promise<string[]> {
  const states = await runAll(machines, (machine) => systemState(access, machine, 'look'), {
    limit: CONCURRENCY,
    signal: access.signal,
    nameOf: ({ name }) => name,
  });
  return states.flatMap((state) => {
    if (!state.ok) throw state.error;
    return state.value.outdated > 0 || state.value.needsReboot ? [state.name] : [];
  });
}
