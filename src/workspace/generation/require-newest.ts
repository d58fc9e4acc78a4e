/** Refuses changes from a folder or controller whose cluster a recovery has replaced. */
import { monotonicMs, untilAborted, within } from '../../concurrency/clock.ts';
import { eachOf } from '../../concurrency/fan-out.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { generationOf } from '../../machines/generation.ts';
import type { Machine } from '../../machines/machine.ts';
import { ListedInPart, type ListScope } from '../../provision/driver.ts';
import { isFew } from '../../provision/few-machines.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { cloudWaitMs } from '../inventory/needs.ts';
import type { GenerationContext } from './context.ts';
import {
  hasListedRecovery,
  type Listing,
  listedRecoveredMachines,
  listingsOf,
  NEVER_LISTED,
} from './listed-generations.ts';
import { ownGeneration } from './own-generation.ts';

/**
 * How long a list shows that there is no successor, ms. A rebuild takes only seconds, so whatever stops or deletes
 * something requires a list of its own, unless one has only just arrived.
 */
const VALID_MS = { changes: 30_000, destroys: 2_000 } as const;

/** The machines of a newer generation in the lists so far. */
export function listedSuccessors(ws: GenerationContext): Machine[] {
  if (!hasListedRecovery(ws) || !clusterExists(ws.home, ws.clusterName)) return [];

  const own = ownGeneration(ws).number;
  return listedRecoveredMachines(ws).filter((machine) => generationOf(machine).number > own);
}

function supersededError(ws: GenerationContext, successors: readonly Machine[]): BeltError {
  const names = [...new Set(successors.map(({ name }) => name))];
  const places = [...new Set(successors.map(({ datacenter }) => datacenter))].join(', ');
  const actor = ws.ports.env['BELT_CONTROLLER'] ? 'controller' : 'folder';
  return new BeltError(
    'refused',
    `A recovery has replaced this cluster with ${compressNames(names)} in ${places}, so belt refuses changes from this ${actor}`,
    {
      hint: {
        commands: [cmd`belt swarm adopt --help`],
        text: 'Use the folder that ran the recovery, or run belt swarm adopt USER@MANAGER in an empty directory. To give up a restore that has not finished, run belt backup restore --abandon.',
      },
    },
  );
}

/** Throws `refused` if a list that this process has already received shows a newer generation. Asks no cloud. */
export function refuseIfSuperseded(ws: GenerationContext): void {
  const successors = listedSuccessors(ws);
  if (successors.length > 0) throw supersededError(ws, successors);
}

/** Like {@link refuseIfSuperseded}. A folder of the recovered cluster may only have missed the recovery, so it asks first. */
export async function refuseUnlessSuccessor(ws: GenerationContext): Promise<void> {
  if (listedSuccessors(ws).length > 0) await ws.ports.marks?.learn(ws);
  refuseIfSuperseded(ws);
}

/** A large cluster is only searched for successors. The whole list of a small one costs no more. */
function scopeOf(ws: GenerationContext): ListScope | undefined {
  const { files, state } = ws.cluster();
  const recorded = Object.values(state.machines);
  if (!isFew(1, recorded.length)) return undefined;

  const own = ownGeneration(ws).number;
  const earlier = recorded.map((one) => generationOf(one).number).filter((number) => number < own);
  const managers = agentCacheIn(files.folder).managers.flatMap(({ name }) => state.machines[name] ?? []);
  return { successors: { generations: [...new Set([...earlier, own])], managers } };
}

async function list(ws: GenerationContext, driver: string, signal: AbortSignal): Promise<void> {
  await (await ws.driver(driver)).list(ws.cluster().tag, signal, scopeOf(ws)).catch((error: unknown) => {
    if (!(error instanceof ListedInPart)) throw error;
  });
}

/** A cloud that is down must not stop the work on another one, or the DNS records from following its failure. */
async function tryListing(ws: GenerationContext, driver: string, signal: AbortSignal): Promise<void> {
  const limit = within(cloudWaitMs('listed', 0), signal);
  try {
    await untilAborted(list(ws, driver, limit), limit);
  } catch (error) {
    signal.throwIfAborted();
    if (!limit.aborted && !isBeltError(error)) throw error;
  }
}

async function requireListing(ws: GenerationContext, driver: string, signal: AbortSignal): Promise<void> {
  const cause = await list(ws, driver, signal).catch(failureIn);
  if (cause === undefined) return;

  const message = `Nothing is stopped or destroyed while ${driver} does not list the cluster's machines: ${cause.message}`;
  throw new BeltError(cause.code, message, { cause, hint: cause.hint ?? { rerun: true } });
}

interface CloudChange {
  /** The driver that makes the change, if any. */
  readonly driver?: string;
  /** The change stops or deletes something, so it requires that driver's list. */
  readonly destroys?: boolean;
  readonly signal: AbortSignal;
}

/** Lists the cluster's clouds unless that has just happened, and throws `refused` if they have a newer generation. */
export async function requireNewestGeneration(ws: GenerationContext, change: CloudChange): Promise<void> {
  if (!clusterExists(ws.home, ws.clusterName) || ws.choice.grant !== undefined || ws.ports.env['BELT_NO_CLOUD']) return;

  const { state, tag } = ws.cluster();
  const listings = listingsOf(ws, tag.clusterId);
  const ageMs = (driver: string, time: Exclude<keyof Listing, 'machines'>): number =>
    monotonicMs() - (listings.get(driver) ?? NEVER_LISTED)[time];
  const update = async (driver: string): Promise<void> => {
    const isRequired = change.destroys === true && driver === change.driver;
    if (isRequired && ageMs(driver, 'answeredAt') > VALID_MS.destroys) await requireListing(ws, driver, change.signal);
    else if (ageMs(driver, 'askedAt') > VALID_MS.changes) await tryListing(ws, driver, change.signal);
  };

  // The generic driver has no cloud. It only lists the hosts that this computer has claimed.
  const clouds = new Set([...driversInPlay(state), change.driver ?? 'generic']);
  clouds.delete('generic');
  await Promise.all([eachOf([...clouds], update), change.destroys && ws.ports.marks?.requireOwner(ws)]);
  await refuseUnlessSuccessor(ws);
}
