/**
 * `--relocate` for a swarm that has a surviving manager.
 *
 * A plain rebuild regains quorum first, which requires no cloud. Everything else runs under the lease, so that the
 * controller does not heal the same nodes. The entries of the lost machines record what a rerun has left to do.
 */
import { within } from '../../../concurrency/clock.ts';
import { asBeltError, BeltError, failureIn } from '../../../errors.ts';
import { cmd } from '../../../hint.ts';
import { nextGeneration } from '../../../machines/generation.ts';
import { isSameMachine } from '../../../machines/identity.ts';
import { driverIn } from '../../../planning/groups/providers.ts';
import { lostMachines } from '../../../planning/machines/deferred.ts';
import { parseRelocations, relocateFlags } from '../../../planning/recovery/relocate-regions.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import type { PendingReplacement } from '../../../state/deferred-entry.ts';
import { claimDestination } from '../../../swarm/backups/ownership.ts';
import { readBackupState, updateBackupState } from '../../../swarm/backups/record.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import type { Rebuilt } from '../../../swarm/recovery/rebuild.ts';
import { noteDeferred, readDeferred, shareDeferred } from '../../../workspace/deferred-work.ts';
import { publishFacts } from '../../../workspace/facts/publish.ts';
import { noteGeneration } from '../../../workspace/generation/note-generation.ts';
import { establishedGeneration } from '../../../workspace/generation/own-generation.ts';
import { requireNewestGeneration } from '../../../workspace/generation/require-newest.ts';
import { refreshInventory } from '../../../workspace/inventory/refresh.ts';
import { completeListener, type Listener } from '../../../workspace/listener.ts';
import { syncServicePortsWithLock } from '../../../workspace/network/network-plan.ts';
import { stepOn } from '../../../workspace/propose.ts';
import { DEPLOYMENT_WAIT_MS, withLease, withLeasedSwarm } from '../../../workspace/with-lease.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { openDestination } from '../../backup-store/destination.ts';
import { readControllerSetup } from '../../controller/ensure-controller.ts';
import { installController, updateController } from '../../controller/install-controller.ts';
import { GroupState } from '../../declaration/group-state.ts';
import { reconnect } from '../../load-balancers/lifecycle.ts';
import { declareLost, type RegionMove } from '../../machines/relocate-machines.ts';
import { endWithPreview } from '../../preview.ts';
import { followData } from '../../volumes/sync-data.ts';
import { previewRebuild, rebuildFailure, type RebuildRequest, rebuildSwarm } from '../rebuild/rebuild-swarm.ts';
import { awaitApplication } from '../restore/await-application.ts';
import type { VolumeOutcome } from '../restore/context.ts';
import { hasSetup, repeatGroupSetup } from '../restore/restore-groups.ts';
import { volumeFailure } from '../restore/result.ts';
import { followRelocation } from './follow-relocation.ts';
import { DESTINATION_MS, restoreLostCopy } from './lost-data.ts';
import { planSwarmMove, type SwarmMove } from './plan-move.ts';
import { resumeProxies } from '../../proxy/lifecycle.ts';

/** The wait for the services, and the wait if some of them lack their data, ms. */
const HEALTHY_MS = { usual: 600_000, hopeless: 30_000 } as const;

export interface RelocatingRequest extends RebuildRequest {
  readonly relocate?: readonly string[] | undefined;
  /** Refuse to rebuild, as `belt swarm replace` does. */
  readonly requiresQuorum?: boolean;
}

export interface Relocated extends Rebuilt {
  readonly volumes: readonly VolumeOutcome[];
  /** What has not followed the nodes. */
  readonly problems: readonly string[];
}

/** Rebuilds the swarm if it has lost quorum, and replaces the nodes of the regions that `relocate` declares lost. */
export async function rebuildAndRelocate(ws: Workspace, request: RelocatingRequest): Promise<Relocated> {
  const { relocate: rules = [] } = request;
  if (rules.length === 0) return { ...(await rebuildSwarm(ws, request)), volumes: [], problems: [] };
  if (request.create === false) throw new BeltError('usage', '--relocate requires --create');

  parseRelocations(rules);
  await refreshInventory(ws, 'verified');
  const move = await planSwarmMove(ws, request, rules);
  const lacksQuorum = await confirm(ws, request, move);

  const ask: Listener['ask'] = async (question) => question.code === 'restore' || ws.listener.ask(question);
  const confirmed = ws.with({}, { listener: { ...completeListener(ws.listener), ask } });
  const first = lacksQuorum ? await rebuildSwarm(confirmed, { ...request, create: false, isConfirmed: true }) : null;

  const replace = (leased: Workspace): Promise<Relocated> => replaceNodes(leased, request, move);
  const result = await withLease(confirmed, replace, { waitMs: DEPLOYMENT_WAIT_MS });
  const problems = [...result.problems, ...(await awaitServices(ws.with({}), result))];
  if (first === null) return { ...result, problems };

  const { survivor, reformed, rejoined } = first;
  return {
    ...result,
    survivor,
    reformed,
    rejoined: [...rejoined.filter(({ ok }) => ok), ...result.rejoined],
    problems,
  };
}

/** Ends a dry run, or asks. Returns whether the swarm must be rebuilt first. */
async function confirm(ws: Workspace, request: RelocatingRequest, move: SwarmMove): Promise<boolean> {
  const { steps, warnings, order, acts } = await previewRebuild(ws, { ...request, move });
  const [survivor] = steps.find((step) => step.do === 'rebuild')?.on ?? [];
  if (survivor !== undefined && request.requiresQuorum === true)
    throw new BeltError('no_quorum', 'The swarm has lost quorum, so it must be rebuilt first', {
      hint: { commands: [cmd`belt swarm rebuild --create ${relocateFlags(request.relocate ?? [])}`], verbatim: true },
    });

  const notes = [...move.notes];
  if (order !== null) notes.unshift(`Order machines to ${order}.`);
  if (survivor !== undefined) notes.unshift(`Rebuild the swarm from the state on ${survivor}.`);
  // `--yes` prints no prompt.
  for (const note of notes) ws.tell('relocation', note);

  const copies = [...move.replacements].flatMap(([node, { volumes }]) =>
    volumes.flatMap((volume) => stepOn('copy', [node], `restore ${describeData(volume)}, and start its services`)),
  );
  if (ws.choice.dryRun) endWithPreview(ws, { steps: [...steps, ...copies], warnings });

  const lost = move.relocation.rules.map(({ from }) => from).join(', ');
  const message = [...warnings, `Declare ${lost} lost, and apply these changes to cluster ${ws.clusterName}?`].join(
    ' ',
  );
  if (steps.length + move.replacements.size + move.relocation.lost.length > 0)
    await ws.ask({ code: 'rebuild', message, default: false }, acts);
  return survivor !== undefined;
}

async function replaceNodes(ws: Workspace, request: RelocatingRequest, confirmed: SwarmMove): Promise<Relocated> {
  // The record may lack the volumes of services that Docker has created.
  await followData(ws);
  // Machines may have returned or failed since the prompt.
  const move = await planSwarmMove(ws, request, request.relocate ?? []);
  const { relocation, replacements } = move;
  if (relocation.lost.some((one) => !confirmed.relocation.lost.some((other) => isSameMachine(one, other))))
    throw new BeltError('locked', 'More machines have failed since the plan was confirmed', { hint: { rerun: true } });

  const problems: string[] = [];
  const attempt = async (what: string, action: () => Promise<unknown>): Promise<void> => {
    await action().catch((error: unknown) => problems.push(`Failed to ${what}: ${failureIn(error).message}`));
  };
  // A new workspace reads the machines and the settings again.
  const withManagers = (act: (current: Workspace, swarm: Swarm) => Promise<unknown>): Promise<unknown> =>
    withLeasedSwarm(ws.with({}), act);

  // A rerun finds no machine to declare lost, and keeps the generation of its orders.
  const isLost = ({ name }: { readonly name: string }): boolean => relocation.lost.some((one) => one.name === name);
  if (relocation.moves.some((one) => one.role === 'manager' && isLost(one))) await withManagers(startGeneration);
  await declareLost(ws, relocation, (name) => replacements.get(name) ?? null);
  await withManagers(shareDeferred);
  if (relocation.moves.some(({ role }) => role === 'manager')) await withManagers(takeOverBackups);

  const rebuilt = await rebuildSwarm(ws.with({}), {
    ...request,
    from: undefined,
    force: false,
    move,
    isConfirmed: true,
  });
  const failed = new Set(rebuilt.replaced.flatMap(({ name, ok }) => (ok ? [] : name)));
  const joined = [...replacements].filter(([name]) => !failed.has(name));
  if (joined.length === 0) return { ...rebuilt, volumes: [], problems };

  await withManagers(async (current, swarm) => {
    for (const [node, { labels, availability }] of joined) {
      if (Object.keys(labels).length > 0) await swarm.cluster('nodes.label', { node, set: labels });
      if (availability !== 'active') await swarm.cluster('nodes.availability', { node, availability });
    }
    await followRelocation(current, swarm, relocation);
  });
  // A setup may mount the file systems that the data belongs on.
  await withManagers(async (current, swarm) => {
    if (Object.values((await GroupState.read(swarm)).current.groups).some(hasSetup)) await repeatGroupSetup(current);
  });

  const volumes = await restoreData(ws.with({}), joined);
  await attempt('open the service ports', () => syncServicePortsWithLock(ws.with({})));
  await attempt('update the load balancers', () => withManagers(reconnect));
  await attempt('move the domains', () => withManagers(moveDomains));
  await attempt('update the controller', () => refreshController(ws.with({}), relocation));

  for (const [name] of joined)
    if (problems.length === 0 && !volumes.some(({ node, status }) => node === name && status === 'failed'))
      noteProgress(ws, name, (pending) => ({ ...pending, isDone: true }));
  return { ...rebuilt, volumes, problems };
}

function noteProgress(ws: Workspace, name: string, change: (pending: PendingReplacement) => PendingReplacement): void {
  for (const entry of lostMachines(readDeferred(ws)))
    if (entry.machine.name === name && entry.replacement !== null)
      noteDeferred(ws, [{ ...entry, replacement: change(entry.replacement) }]);
}

async function restoreData(ws: Workspace, nodes: readonly [string, PendingReplacement][]): Promise<VolumeOutcome[]> {
  const outcomes: VolumeOutcome[] = [];
  for (const [node, { volumes }] of nodes) {
    // A bind mount comes after those that contain it.
    for (const volume of volumes.toSorted()) {
      const outcome = await restoreLostCopy(ws, { volume, node });
      if (outcome !== null) outcomes.push(outcome);
      if (outcome?.status === 'failed') continue;

      noteProgress(ws, node, (pending) => ({ ...pending, volumes: pending.volumes.filter((one) => one !== volume) }));
      await withLeasedSwarm(ws, shareDeferred);
    }
  }
  return outcomes;
}

/** After a rebuild, the lost managers may be a majority that returns with its controller. */
async function startGeneration(ws: Workspace, swarm: Swarm): Promise<void> {
  if ((await swarm.survey()).epoch === 0) return;

  await requireNewestGeneration(ws, { signal: ws.signal });
  noteGeneration(ws, nextGeneration(establishedGeneration(ws), ws.ports.now(), { hasAliases: true }));
  await publishFacts(ws, swarm);
}

/** The lost managers may be a majority. Their controller must find that the destination has another owner. */
async function takeOverBackups(ws: Workspace, swarm: Swarm): Promise<void> {
  if ((await readBackupState(swarm)).generation === 0 || (await swarm.survey()).epoch === 0) return;

  const { generation } = await updateBackupState(swarm, (state, now) => ({
    generation: Math.max(now, state.generation + 1),
  }));
  try {
    const bounded = ws.with({}, { signal: within(DESTINATION_MS, ws.signal) });
    await claimDestination(await openDestination(bounded, {}), generation);
  } catch (error) {
    ws.signal.throwIfAborted();
    ws.tell(
      'volume_backup',
      `The next backup takes over the destination, which failed now: ${asBeltError(error).message}`,
    );
  }
}

/** Records the new addresses of the proxies and balancers, from which the controller updates managed DNS records. */
async function moveDomains(ws: Workspace, swarm: Swarm): Promise<void> {
  for (const warning of await resumeProxies(ws, swarm)) ws.tell('left_behind', warning);
}

/** An earlier release's controller would destroy a lost machine as a duplicate. Another cloud requires credentials. */
async function refreshController(ws: Workspace, { moves }: RegionMove): Promise<void> {
  const setup = await readControllerSetup(ws);
  if (setup === null) return;

  const hasNewCloud = moves.some(({ datacenter, to }) => driverIn(datacenter) !== driverIn(to));
  if (hasNewCloud && setup.heals) await installController(ws, { heals: true });
  else await updateController(ws);
}

async function awaitServices(ws: Workspace, { volumes, replaced }: Relocated): Promise<readonly string[]> {
  const stopped = volumes.flatMap((one) => one.stopped);
  const isHopeless = stopped.length > 0 || replaced.some(({ ok }) => !ok);
  return (await awaitApplication(ws, stopped, isHopeless ? HEALTHY_MS.hopeless : HEALTHY_MS.usual)).problems;
}

/** The error for everything that is not back, or null. */
export function relocationFailure(result: Relocated): BeltError | null {
  const nodes = rebuildFailure(result);
  const lines = [volumeFailure(result.volumes)?.message ?? [], result.problems].flat();
  if (lines.length === 0) return nodes;

  const withoutData =
    ' The lost machines may still have the data, so do not remove them yet. To start a service without its data, run belt deploy --allow-data-loss first.';
  const lacksData = result.volumes.some(({ status }) => status === 'failed');
  return new BeltError('partly', [nodes?.message ?? [], lines].flat().join('\n'), {
    hint: { rerun: true, text: `Fix the cause, and rerun the command.${lacksData ? withoutData : ''}` },
  });
}
