/** The full search for a swarm, before a command whose guards would otherwise assume that there is none. */
import { runAll } from '../../concurrency/run-all.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withRecordedSwarm } from '../open-swarm.ts';
import type { WorkspaceView } from '../workspace.ts';
import { refreshInventory } from './refresh.ts';
import { findManagers, searchableMachines } from './search.ts';
import { keepHeapSmall, MANY_MACHINES } from '../small-heap.ts';

/** A firewall that drops packets costs one timeout for this many machines. */
const CONCURRENCY = 200;
const ANSWER_MS = 3_000;
/** How long a machine that its cloud lists as active may still be booting, ms. */
const BOOT_MS = 180_000;

const RISKS = {
  disrupt: 'If it has, this command ignores its quorum and its protection.',
  form: 'If it has, this command starts a second one.',
} as const;

interface Findings {
  /** The machines that report managers. */
  readonly members: readonly string[];
  /** The machines that may be in a swarm. */
  readonly unknown: readonly string[];
}

/**
 * If the folder knows no manager, asks every machine for one, and learns that swarm's machines and settings. A swarm
 * that cannot be ruled out only causes a warning, because machines that never had an agent must stay removable.
 */
export async function ruleOutSwarm(ws: WorkspaceView, intent: keyof typeof RISKS): Promise<void> {
  if (!clusterExists(ws.home, ws.clusterName) || knowsManagers(ws) || ws.recent.get(ws, 'searched')) return;
  const machines = await searchableMachines(ws);
  if (machines.length === 0) return;
  if (machines.length >= MANY_MACHINES) keepHeapSmall();

  const names = machines.map(({ name }) => name);
  const answer = await withRecordedSwarm(ws, ws.cluster(), [], (swarm) => askAll(ws, swarm, names)).catch(failureIn);
  const { members, unknown } = isBeltError(answer) ? { members: [], unknown: names } : answer;
  ws.recent.set(ws, 'searched', true);

  await findManagers(ws, members);
  if (knowsManagers(ws)) return void (await refreshInventory(ws, 'shared'));

  const isBooting = ({ createdAt }: Machine): boolean => ws.ports.now() - Date.parse(createdAt ?? '') < BOOT_MS;
  const excused = new Set(intent === 'form' ? machines.filter(isBooting).map(({ name }) => name) : []);
  warnOfDoubt(ws, { members, unknown: unknown.filter((name) => !excused.has(name)) }, RISKS[intent]);
}

const knowsManagers = (ws: WorkspaceView): boolean => agentCacheIn(ws.cluster().files.folder).managers.length > 0;

async function askAll(ws: WorkspaceView, swarm: Swarm, names: readonly string[]): Promise<Findings> {
  const ask = (name: string) => swarm.node(name, 'node.cluster', {}, { timeoutMs: ANSWER_MS });
  const outcomes = await runAll(names, ask, { limit: CONCURRENCY, signal: ws.signal, nameOf: (name) => name });
  ws.signal.throwIfAborted();

  return {
    members: outcomes.flatMap((one) => (one.ok && one.value.managers.length > 0 ? one.name : [])),
    // A refused connection shows a machine without an agent.
    unknown: outcomes.flatMap((one) => (one.ok || one.error.reason === 'ECONNREFUSED' ? [] : one.name)),
  };
}

function warnOfDoubt(ws: WorkspaceView, { members, unknown }: Findings, risk: string): void {
  if (members.length + unknown.length === 0) return;
  const cause =
    members.length > 0
      ? `${compressNames(members)} reported managers that do not respond`
      : `${compressNames(unknown)} did not answer`;
  ws.tell('swarm_unverified', `Cannot verify whether cluster ${ws.clusterName} has a swarm, because ${cause}. ${risk}`);
}
