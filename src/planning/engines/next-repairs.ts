/** Chooses what the repair loop does next. Pure. */
import { type EngineFinding, type ObservedEngines, RUNNABLE_REPAIRS, type RunnableRepair } from './findings.ts';

export interface RepairBatch {
  readonly repair: Exclude<RunnableRepair, 'wait'>;
  readonly findings: readonly EngineFinding[];
}

/**
 * The findings whose repairs run together next, or null if only waits are left. Stopped managers start together, because
 * none becomes ready without a majority. Every other repair takes one manager at a time.
 */
export function nextBatch(findings: readonly EngineFinding[], { nodes }: ObservedEngines): RepairBatch | null {
  const workers = new Set<string | null>(nodes.flatMap(({ name, role }) => (role === 'worker' ? name : [])));

  for (const repair of RUNNABLE_REPAIRS) {
    const due = findings.filter((finding) => finding.repair === repair);
    if (repair === 'wait' || due.length === 0) continue;
    if (repair === 'start') return { repair, findings: due };

    const other = due.find(({ node }) => !workers.has(node));
    return { repair, findings: other === undefined ? due : [other] };
  }
  return null;
}

/** How long each kind of wait lasts before the next repair is due, ms. */
const PATIENCE_MS = {
  /** An engine registers with a manager, and an agent reports, well within this time. */
  node: 40_000,
  /** Docker elects a leader within 20 s. */
  election: 25_000,
  /** Engines that have just started must first reconnect, and can miss or split an election. */
  electionAfterStart: 90_000,
} as const;

export function patienceFor({ cause }: EngineFinding, { hasStarted }: { readonly hasStarted: boolean }): number {
  if (cause !== 'no-leader') return PATIENCE_MS.node;
  return hasStarted ? PATIENCE_MS.electionAfterStart : PATIENCE_MS.election;
}
