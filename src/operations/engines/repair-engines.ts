/** The end of every command that changes nodes: their engines are repaired, or the command says why they are not. */
import { monotonicMs } from '../../concurrency/clock.ts';
import { BeltError, type ErrorCode, type Outcome } from '../../errors.ts';
import { commandsFor, describeFindings, describeRepairs } from '../../planning/engines/describe.ts';
import type { EngineFinding } from '../../planning/engines/findings.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { actsOfRepairs } from '../../swarm/engines/apply-repair.ts';
import { type LoopOptions, type RepairResult, runRepairs } from '../../swarm/engines/repair-loop.ts';
import { confirmManagers } from '../../swarm/nodes/docker-managers.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** Enough for a wait, a rejoin and a promotion, ms. */
const REPAIR_MS = 180_000;

export interface RepairOptions extends Partial<LoopOptions> {
  /** Ask the operator about the repairs that stop tasks or erase an engine's Swarm state. */
  readonly asks?: boolean;
}

const EFFECTS: Partial<Record<EngineFinding['repair'], string>> = {
  restart: 'A restart stops the containers on that node.',
  rejoin: "A rejoin stops the node's tasks and erases its Swarm state. belt keeps a copy of a manager's state.",
  reinit: "Restarting the swarm restarts the manager's tasks.",
};

async function askAbout(ws: WorkspaceView, access: SwarmAccess, findings: readonly EngineFinding[]): Promise<void> {
  const effects = new Set(findings.flatMap(({ repair }) => EFFECTS[repair] ?? []));
  const message = [`${describeFindings(findings)}.`, ...effects, `Continue with ${describeRepairs(findings)}?`].join(
    ' ',
  );
  await ws.ask({ code: 'repair', message, default: false }, actsOfRepairs(access, findings));
}

/** Repairs the engines of `nodes`, or all. Unless it `asks`, it loses nothing and stops no task. */
export async function repairEngines(
  ws: WorkspaceView,
  access: SwarmAccess,
  { asks = false, ...options }: RepairOptions,
): Promise<RepairResult> {
  const ask = (findings: readonly EngineFinding[]): Promise<readonly EngineFinding[]> =>
    askAbout(ws, access, findings).then(() => findings);
  const result = await runRepairs(access, {
    deadline: monotonicMs() + REPAIR_MS,
    ...(asks && { consent: ask }),
    ...options,
  });

  for (const { message } of result.failures) ws.tell('agent_problem', message);
  return result;
}

/** The error for findings that remain. */
export function engineError(findings: readonly EngineFinding[], code?: ErrorCode): BeltError {
  const [machine] = findings.flatMap(({ node }) => node ?? []);
  const isWaiting = findings.every(({ repair }) => repair === 'wait');
  return new BeltError(code ?? (isWaiting ? 'timeout' : 'engine'), describeFindings(findings), {
    machine,
    hint: { commands: commandsFor(findings) },
  });
}

/** A promotion has a wait of its own, which proves it with a write. Missing data is no failure of the engine. */
const isFault = ({ cause }: EngineFinding): boolean => cause !== 'unpromoted' && cause !== 'missing-data';

interface ChangedNodes extends Pick<LoopOptions, 'report'> {
  readonly nodes: readonly string[];
}

/** Repairs what is safe on these nodes, and returns the findings that remain there. */
async function remainingFaults(
  ws: WorkspaceView,
  access: SwarmAccess,
  { nodes, report }: ChangedNodes,
): Promise<readonly EngineFinding[]> {
  if (nodes.length === 0) return [];

  const changed = new Set<string | null>(nodes);
  const concerns = (finding: EngineFinding): boolean => changed.has(finding.node) && isFault(finding);
  return (await repairEngines(ws, access, { nodes, concerns, report })).findings;
}

/** Throws `engine` or `timeout` if a fault remains on one of the nodes. */
export async function requireHealthyEngines(
  ws: WorkspaceView,
  access: SwarmAccess,
  changed: ChangedNodes,
): Promise<void> {
  const faults = await remainingFaults(ws, access, changed);
  if (faults.length > 0) throw engineError(faults);
}

/** Turns a success into a failure if that node's engine is not in the swarm, or is not the manager that it should be. */
export async function confirmEngines<T>(
  ws: WorkspaceView,
  access: SwarmAccess,
  outcomes: readonly Outcome<T>[],
  { report, hasManagers }: Pick<LoopOptions, 'report'> & { readonly hasManagers: boolean },
): Promise<Outcome<T>[]> {
  const nodes = outcomes.flatMap(({ ok, name }) => (ok ? name : []));
  const faults = Map.groupBy(await remainingFaults(ws, access, { nodes, report }), ({ node }) => node);

  const checked = outcomes.map((one): Outcome<T> => {
    const findings = faults.get(one.name);
    return findings === undefined ? one : { name: one.name, ok: false, error: engineError(findings) };
  });
  return hasManagers ? confirmManagers({ ...access, ...(report && { report }) }, checked) : checked;
}
