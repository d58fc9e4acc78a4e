/** Asks the nodes what else uses the ports, data and networks that services claim. */
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { OwnedClaim } from '../../planning/servers/claims.ts';
import { CLAIMS_MAX } from '../../planning/servers/conflicts.ts';
import type { ProjectSummary } from '../../planning/servers/engine.ts';
import { type NodeConflict, reservedHolder } from '../../planning/servers/verdict.ts';
import { satisfiesConstraint } from '../../planning/tasks/place.ts';
import { pinLabel } from '../../planning/volumes/pin-label.ts';
import { compressNames } from '../../range/compress.ts';
import type { NodeRow } from '../../schemas/shapes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { readLostNodes } from '../../swarm/nodes/read-liveness.ts';
import { isAgentDown } from '../../planning/nodes/liveness.ts';

const NODES_AT_ONCE = 50;
const CALL_MS = 30_000;
/** The caller has no access to the node. The check for conflicts warns about those. */
const CANNOT_ASK: readonly string[] = ['forbidden', 'unknown_machine'];

export interface ServerReport {
  readonly conflicts: readonly NodeConflict[];
  /** The claims on host paths that exist. A program outside Docker may use them. */
  readonly paths: readonly Omit<NodeConflict, 'holder'>[];
  /** Why each of the other nodes was not checked. */
  readonly unchecked: ReadonlyMap<string, string>;
}

export interface ClaimScope {
  /** By default, all nodes are asked. */
  readonly nodes?: readonly string[];
  /** The pins that are about to be set. */
  readonly pins?: readonly { readonly volume: string; readonly node: string }[];
}

async function engineNodes(swarm: Swarm): Promise<NodeRow[]> {
  return (await swarm.cluster('cluster.nodes', {})).nodes.filter(({ dockerId }) => dockerId !== null);
}

/** Returns the claims that apply to each node. */
async function claimsByNode(
  swarm: Swarm,
  claims: readonly OwnedClaim[],
  { pins = [] }: ClaimScope,
): Promise<(node: NodeRow) => OwnedClaim[]> {
  const isPlaced = claims.some(({ constraints }) => constraints.length > 0);
  const known = new Map((isPlaced ? await readDockerNodes(swarm) : []).map((node) => [node.id, node]));

  return ({ name, dockerId }) => {
    const node = known.get(dockerId ?? '');
    if (node === undefined) return [...claims];

    const added = pins.filter((pin) => pin.node === name).map(({ volume }) => [pinLabel(volume), 'true']);
    const pinned = { ...node, labels: { ...node.labels, ...Object.fromEntries(added) } };
    return claims.filter(({ constraints }) => constraints.every((one) => satisfiesConstraint(pinned, one)));
  };
}

/** A node that does not answer is still checked for the ports of SSH, belt and Docker. */
export async function findServerConflicts(
  ws: WorkspaceView,
  swarm: Swarm,
  claims: readonly OwnedClaim[],
  scope: ClaimScope = {},
): Promise<ServerReport> {
  const conflicts: NodeConflict[] = [];
  const paths: Omit<NodeConflict, 'holder'>[] = [];
  const unchecked = new Map<string, string>();
  if (claims.length === 0) return { conflicts, paths, unchecked };

  const [nodes, claimsOn] = await Promise.all([engineNodes(swarm), claimsByNode(swarm, claims, scope)]);
  const check = async (row: NodeRow): Promise<void> => {
    const node = row.name;
    const open: OwnedClaim[] = [];
    for (const claim of claimsOn(row)) {
      // A deploy token has no machine records, so only the node can name its SSH port.
      const holder = reservedHolder(claim, ws.choice.grant === undefined ? swarm.machine(node)?.sshPort : undefined);
      if (holder === null) open.push(claim);
      else conflicts.push({ node, claim, holder });
    }
    if (open.length === 0) return;
    if (isAgentDown(row)) return void unchecked.set(node, 'the node is down');

    const distinct = new Map(open.map(({ kind, name }) => [`${kind} ${name}`, { kind, name }]));
    const params = { claims: [...distinct.values()].slice(0, CLAIMS_MAX) };
    const answer = await swarm.node(node, 'node.conflicts', params, { timeoutMs: CALL_MS });
    for (const claim of open) {
      const own = answer.conflicts.filter((one) => one.claim.kind === claim.kind && one.claim.name === claim.name);
      conflicts.push(...own.map(({ holder }) => ({ node, claim, holder })));
      if (answer.paths.includes(claim.name)) paths.push({ node, claim });
    }
  };

  const asked = nodes.filter(({ name }) => scope.nodes?.includes(name) ?? true);
  const outcomes = await runAll(asked, check, { limit: NODES_AT_ONCE, signal: ws.signal, nameOf: ({ name }) => name });
  ws.signal.throwIfAborted();
  for (const one of outcomes) if (!one.ok) unchecked.set(one.name, one.error.message);

  return { conflicts: conflicts.toSorted((a, b) => a.node.localeCompare(b.node)), paths, unchecked };
}

/** Null if every node was checked. */
export function describeUnchecked(unchecked: ServerReport['unchecked']): string | null {
  const [first] = unchecked;
  if (first === undefined) return null;

  const [node, why] = first;
  const cause = unchecked.size === 1 ? why : `on ${node}, ${why}`;
  return `Cannot check what else runs on ${compressNames([...unchecked.keys()])}: ${cause.replace(/\.$/, '')}. Run belt doctor later.`;
}

export interface FoundProject extends ProjectSummary {
  readonly node: NodeRow;
}

/**
 * The nodes that have containers of a Compose project. A running node that does not answer may have some, and Swarm
 * could start a second writer on their data. That throws `refused` for a stack that `hasData`, and otherwise warns.
 */
export async function findProject(
  ws: WorkspaceView,
  swarm: Swarm,
  project: string,
  { hasData }: { readonly hasData: boolean },
): Promise<FoundProject[]> {
  const rows = await engineNodes(swarm);
  const lost = await readLostNodes(swarm, rows);
  const nodes = rows.filter(({ dockerId }) => !lost.has(dockerId ?? ''));

  const ask = async (node: NodeRow): Promise<FoundProject[]> => {
    const answer = await swarm.node(node.name, 'node.conflicts', { claims: [], project }, { timeoutMs: CALL_MS });
    return answer.project === null ? [] : [{ ...answer.project, node }];
  };
  const outcomes = await runAll(nodes, ask, { limit: NODES_AT_ONCE, signal: ws.signal, nameOf: ({ name }) => name });
  ws.signal.throwIfAborted();

  const failures = outcomes.flatMap((one) => (one.ok || CANNOT_ASK.includes(one.error.code) ? [] : one));
  const [first] = failures;
  if (first !== undefined) {
    const range = compressNames(failures.map(({ name }) => name));
    const message = `Cannot check whether ${project} runs under Compose on ${range}: ${first.error.message}`;
    // A deploy token may have no route to the workers at all.
    const isBlocking = ws.choice.grant === undefined || nodes.some(isAgentDown);
    if (hasData && isBlocking && ws.choice.allowDataLoss !== true)
      throw new BeltError('refused', message, {
        machine: first.name,
        hint: {
          commands: [cmd`belt doctor`],
          text: 'Repair the node, or pass --allow-data-loss if it has no such project.',
        },
      });
    ws.tell('stack_warning', message);
  }
  return outcomes.flatMap((one) => (one.ok ? one.value : []));
}
