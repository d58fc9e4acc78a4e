/** Finds a region for each unreachable one that has the sizes and the quota for its nodes. It orders nothing. */
import { within } from '../../../concurrency/clock.ts';
import { failureIn } from '../../../errors.ts';
import { driverIn } from '../../../planning/groups/providers.ts';
import { isDown } from '../../../planning/machines/fleet.ts';
import { namesOf, nodesIn } from '../../../planning/recovery/recover/facts.ts';
import {
  placesOfRules,
  rankTargets,
  type TargetInput,
  withTarget,
} from '../../../planning/recovery/recover/targets.ts';
import { isWithinPlace } from '../../../planning/recovery/relocate-regions.ts';
import { traitsOf } from '../../../machines/driver-traits.ts';
import { regionsOffering } from '../../../provision/searched-regions.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { requireQuotas } from '../../orders/create-quota.ts';
import { batchesOfMoves } from '../recreate-machines.ts';
import { placeParts, planRelocation } from '../relocate-machines.ts';
import type { ObservedRecovery } from './observe-recovery.ts';
import { orderFor } from '../../lifecycle/order.ts';

/** The limits of the search for one place. */
const SEARCH = { candidates: 8, ms: 60_000 } as const;

async function regionsOf(ws: Workspace, driver: string): Promise<readonly string[]> {
  const listed = await (await ws.beside(driver, 'regions'))?.(ws.signal);
  const known = listed ?? regionsOffering(await (await ws.driver(driver)).types(ws.signal));
  return known?.length ? known : traitsOf(driver).proposedRegions('');
}

/** Throws the reason why the relocation cannot follow `rules`, such as a missing size, quota or network. */
async function checkRules(
  ws: Workspace,
  { members, isMesh, nodes }: ObservedRecovery,
  rules: readonly string[],
): Promise<void> {
  const running = namesOf(nodesIn({ nodes }, 'ready'));
  const relocation = await planRelocation(ws, {
    rules,
    nodes: members,
    machines: [],
    sizes: {},
    isMesh,
    hasJoined: () => false,
    findRunning: (names) => Promise.resolve(names.filter((name) => running.includes(name))),
  });
  for (const batch of await batchesOfMoves(ws, relocation))
    await requireQuotas(ws, (await orderFor(ws, batch))[0], batch.machines);
}

interface TargetSearch extends Omit<TargetInput, 'regions'> {
  readonly excluded: readonly string[];
}

/** Returns the first candidate that `check` accepts, or else why it has rejected the first one. */
async function findTarget(
  origin: Workspace,
  { excluded, ...input }: TargetSearch,
  check: (ws: Workspace, target: string) => Promise<void>,
): Promise<{ readonly target?: string; readonly rejection?: string | undefined }> {
  const { facts, place } = input;
  const ws = origin.with({}, { signal: within(SEARCH.ms, origin.signal) });
  const regions = await regionsOf(ws, driverIn(place) ?? '').catch(() => []);
  const candidates = rankTargets({ ...input, regions }).filter(
    (one) => !isDown(facts.outages, placeParts(one)) && !excluded.some((other) => isWithinPlace(one, other)),
  );

  let rejection: string | undefined;
  for (const target of candidates.slice(0, SEARCH.candidates)) {
    try {
      await check(ws, target);
      return { target };
    } catch (error) {
      origin.signal.throwIfAborted();
      if (ws.signal.aborted) break;
      const { message } = failureIn(error);
      rejection ??= `Rejected ${target}: ${message}`;
    }
  }
  return { rejection };
}

interface ProposalInput {
  readonly places: readonly string[];
  readonly rules: readonly string[];
  /** Rules whose targets have refused the machines, and are not proposed again. */
  readonly failed?: readonly string[];
}

/** Returns the values of `--relocate` that give up `places` in addition to `rules`, unless a place has no target. */
export async function proposeRelocation(
  ws: Workspace,
  facts: ObservedRecovery,
  { places, rules, failed = [] }: ProposalInput,
): Promise<{ readonly relocate?: readonly string[]; readonly rejection?: string | undefined }> {
  let proposed = rules;
  for (const place of places) {
    const earlier = proposed;
    const { lost, chosen } = placesOfRules(earlier, driverIn(place) ?? '');
    const input = { facts, place, lost: [...places, ...lost], chosen: chosen.filter((one) => !places.includes(one)) };
    const check = (bounded: Workspace, target: string): Promise<void> =>
      checkRules(bounded, facts, withTarget(earlier, place, target));

    const excluded = placesOfRules(failed, driverIn(place) ?? '').chosen;
    const { target, rejection } = await findTarget(ws, { ...input, excluded }, check);
    if (target === undefined) return { rejection };
    proposed = withTarget(earlier, place, target);
  }
  return { relocate: proposed };
}
