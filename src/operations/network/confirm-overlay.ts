/**
 * Keeps a new node drained while its overlay traffic does not get through, so that no task loses its network there. Each
 * rerun tests such a node again, and releases it once it passes.
 */
import { pollUntil } from '../../concurrency/poll.ts';
import { BeltError, cmd, type Outcome } from '../../errors.ts';
import { failed } from '../../machines/outcome.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { BLOCKED_OVERLAY, DEFECT_LABEL, defectOf } from '../../planning/recovery/defects.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { markDefects, releaseDefects } from '../../swarm/nodes/defects.ts';
import { namesOfEntry } from '../../swarm/records/journal.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { probeOverlay } from './probe-overlay.ts';

const NEW_NODE_MS = 30_000;
const ENGINE_JOIN = { forMs: 90_000, everyMs: 1_000 } as const;
/** How many of the journal's latest entries are searched for an interrupted join. */
const ENTRIES = 100;

type Blocked = ReadonlyMap<string, BeltError>;

export interface TestedOverlay {
  readonly blocked: Blocked;
  /** All nodes, before the test. */
  readonly rows: readonly NodeRow[];
}

const readRows = async (swarm: Swarm): Promise<readonly NodeRow[]> => (await swarm.cluster('cluster.nodes', {})).nodes;

/** A firewall on the mesh lets the agent become a node, and then fails the engine's join. */
const lacksEngine = (row: NodeRow): boolean => row.dockerId === null && isAgentReady(row);

/** Tests the machines of a join, and returns the errors. It changes no node, so their settings can be applied meanwhile. */
export async function testJoinedNodes(
  ws: WorkspaceView,
  access: SwarmAccess,
  outcomes: readonly Outcome<unknown>[],
): Promise<TestedOverlay> {
  const { swarm, engineOf } = access;
  const machinesOf = (names: readonly string[]) => names.flatMap((name) => swarm.machine(name) ?? []);
  const withEngines = outcomes.filter(({ name }) => machinesOf([name]).some((one) => engineOf(one).kind === 'docker'));
  if (withEngines.length === 0) return { blocked: new Map(), rows: [] };

  const rows = await readRows(swarm);
  const halfJoined = new Set(rows.filter(lacksEngine).map(({ name }) => name));
  const names = withEngines.flatMap(({ name, ok }) => (ok || halfJoined.has(name) ? name : []));
  const repair = (closed: readonly string[]) =>
    bootstrapAll(access, machinesOf(closed), { only: ['firewall'] }, () => undefined);
  return { blocked: await probeOverlay(ws, swarm, { rows, names, timeoutMs: NEW_NODE_MS, repair }), rows };
}

interface Tested {
  readonly passed: readonly string[];
  /** The nodes that have failed, and have no tasks to lose. */
  readonly toDrain: readonly string[];
}

/** `known` are the nodes before the test. */
export async function settleTestedNodes(
  changing: { readonly swarm: Swarm; readonly signal: AbortSignal },
  known: readonly NodeRow[],
  { passed, toDrain }: Tested,
): Promise<void> {
  const labeled = new Set(known.flatMap(({ name, labels }) => (DEFECT_LABEL in labels ? name : [])));
  const fixed = new Set(passed.filter((name) => labeled.has(name)));
  if (fixed.size + toDrain.length === 0) return;

  const rows = await readRows(changing.swarm);
  const blocked = new Set(toDrain);
  await markDefects(changing, rows, (name) => (blocked.has(name) ? 'overlay' : null));

  const released = rows.filter((row) => fixed.has(row.name) && defectOf(row) !== 'cloud-init');
  await releaseDefects(changing, released);
}

interface Suspects {
  readonly rows: readonly NodeRow[];
  readonly names: readonly string[];
  /** The journal's entries of joins whose command was killed, perhaps before the test. */
  readonly interrupted: readonly JournalEntry[];
}

/** The nodes that have failed the test, and those whose join was interrupted or has not finished. */
async function readSuspects(ws: Workspace, swarm: Swarm): Promise<Suspects> {
  const [rows, { entries }] = await Promise.all([
    readRows(swarm),
    swarm.cluster('cluster.journal', { limit: ENTRIES }),
  ]);
  const joins = entries.filter(({ action }) => action === 'join');
  const interrupted = joins.filter(({ state }) => state === 'intended');
  const untested = new Set(interrupted.flatMap(namesOfEntry));
  const unfinished = new Set(joins.filter(({ state }) => state === 'failed').flatMap(namesOfEntry));

  const isSuspect = (row: NodeRow): boolean =>
    defectOf(row) === 'overlay' || untested.has(row.name) || (unfinished.has(row.name) && lacksEngine(row));
  const suspects = rows.filter((row) => row.engine === 'docker' && isAgentReady(row) && isSuspect(row));

  // A recovery has just tested its own machines.
  const names = suspects.map(({ name }) => name).filter((name) => !ws.choice.defects?.causeOf(name));
  return { rows, names, interrupted };
}

/** An engine that a firewall has kept out of the swarm joins by itself. Returns the nodes whose engines have not. */
function awaitEngines({ signal }: Workspace, swarm: Swarm, names: readonly string[]): Promise<string[]> {
  const readMissing = async (): Promise<string[]> =>
    (await readRows(swarm)).flatMap(({ name, dockerId }) => (dockerId === null && names.includes(name) ? name : []));
  return pollUntil(readMissing, (missing) => missing.length === 0, ENGINE_JOIN, signal);
}

const notJoinedError = (machine: string): BeltError =>
  new BeltError('timeout', `Docker on ${machine} has not joined the swarm yet`, {
    machine,
    reason: BLOCKED_OVERLAY,
    hint: cmd`belt swarm status`,
  });

/** Tests the nodes that have not passed yet, and returns the errors. Takes the lease only if there is such a node. */
export async function retestOverlay(origin: Workspace): Promise<Blocked> {
  const suspects = await withSwarm(origin, origin.cluster(), (swarm) => readSuspects(origin, swarm));
  if (suspects.names.length === 0) return new Map();

  return withLeasedSwarm(origin, async (ws, swarm) => {
    const { rows, names, interrupted } = await readSuspects(ws, swarm);
    const timeoutMs = interrupted.length > 0 ? NEW_NODE_MS : 0;
    const blocked = await probeOverlay(ws, swarm, { rows, names, timeoutMs });
    const open = names.filter((name) => !blocked.has(name));
    for (const name of await awaitEngines(ws, swarm, open)) blocked.set(name, notJoinedError(name));

    const passed = open.filter((name) => !blocked.has(name));
    await settleTestedNodes({ swarm, signal: ws.signal }, rows, { passed, toDrain: [...blocked.keys()] });

    // Otherwise a later fault would drain these nodes when they have tasks.
    for (const { id } of interrupted) await swarm.cluster('journal.end', { id, state: 'failed', says: 'Interrupted' });
    return blocked;
  });
}

/** Adds to a node's error that belt keeps it drained. */
export function stayingDrained({ code, message, machine, reason, hint }: BeltError): BeltError {
  return new BeltError(code, `${message}. The node stays drained until it passes.`, { machine, reason, hint });
}

/** The error for the nodes that are drained, or null if there are none. */
export function overlayError(blocked: Blocked): BeltError | null {
  const outcomes = [...blocked].map(([name, error]) => failed(name, stayingDrained(error)));
  const error = outcomeError(outcomes, 'activated', 'new nodes');
  return error && new BeltError('partly', error.message, { cause: error, hint: error.hint });
}
