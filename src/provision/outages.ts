/**
 * Decides whether a region is unavailable, and remembers it so that a command waits for each outage once.
 *
 * A failing region returns any error: 401, 429, 502, or nothing. The error's code therefore decides only when no region
 * answers. Otherwise a region that cannot answer what another one can is unavailable.
 */
import { monotonicMs } from '../concurrency/clock.ts';
import { type Answers, askEach } from '../concurrency/fan-out.ts';
import { BeltError, isBeltError } from '../errors.ts';
import type { RecordedMachines } from './few-machines.ts';

/** How long a region's outage is remembered, ms. */
export const REMEMBER_MS = 120_000;
/** How long an answer shows that its region works, ms. */
const ANSWER_MS = 30_000;
/** How long the first of several regions may take before the others are asked too, ms. */
const HEDGE_MS = 3_000;
const REGIONS_AT_ONCE = 8;

interface Failure {
  readonly error: BeltError;
  readonly until: number;
}

export class Outages {
  readonly #failures = new Map<string | null, Failure>();
  readonly #failedChanges = new Map<string, Failure>();
  readonly #answeredAt = new Map<string, number>();
  readonly #abandoned = new Map<string, { readonly waitedMs: number; readonly at: number }>();

  /** The recent failure of a region of the provider, or with null of the whole provider. */
  of(region: string | null): BeltError | undefined {
    const failure = this.#failures.get(region);
    return failure !== undefined && monotonicMs() < failure.until ? failure.error : undefined;
  }

  add(region: string | null, error: BeltError, forMs: number): void {
    this.#failures.set(region, { error, until: monotonicMs() + forMs });
  }

  end(region: string | null): void {
    this.#failures.delete(region);
  }

  /** A cloud with one API lists the machines of a region that is down, so an answer does not end this failure. */
  addFailedChange(region: string, error: BeltError, forMs: number): void {
    this.#failedChanges.set(region, { error, until: monotonicMs() + forMs });
  }

  failedChanges(): (readonly [region: string, error: BeltError])[] {
    return [...this.#failedChanges].flatMap(([region, { error, until }]) =>
      monotonicMs() < until ? [[region, error] as const] : [],
    );
  }

  noteAnswer(region: string): void {
    this.end(region);
    this.#answeredAt.set(region, monotonicMs());
  }

  /** Records a query that its caller gave up before the region had answered, or had reached its deadline. */
  noteAbandoned(region: string, beganMs: number): void {
    const at = monotonicMs();
    this.#abandoned.set(region, { waitedMs: Math.max(at - beganMs, this.waitedMs(region)), at });
  }

  /** How long a recent query has waited in vain for a region that has not answered since. */
  waitedMs(region: string): number {
    const { waitedMs = 0, at = 0 } = this.#abandoned.get(region) ?? {};
    return monotonicMs() - at > ANSWER_MS || this.hasAnsweredSince(region, at - waitedMs) ? 0 : waitedMs;
  }

  hasAnsweredSince(region: string, sinceMs: number): boolean {
    return (this.#answeredAt.get(region) ?? Number.NEGATIVE_INFINITY) >= sinceMs;
  }

  /** Whether another region has answered recently, and this one has not. The cause is then not the account's. */
  isSingledOut(region: string): boolean {
    const now = monotonicMs();
    if (this.hasAnsweredSince(region, now - ANSWER_MS)) return false;
    return [...this.#answeredAt].some(([other, at]) => other !== region && at >= now - REMEMBER_MS);
  }
}

/** By environment, which all workspaces of a command share, and then by provider. */
const KNOWN = new WeakMap<object, Map<string, Outages>>();

export function outagesIn(env: object, provider: string): Outages {
  const known = KNOWN.get(env) ?? new Map<string, Outages>();
  const outages = known.get(provider) ?? new Outages();
  KNOWN.set(env, known.set(provider, outages));
  return outages;
}

/** What belt adds to the options of a driver whose regions can fail separately. */
export type RegionFacts = RecordedMachines & {
  /** The regions in which the cluster has recorded or ordered a machine. */
  readonly recorded?: readonly string[] | undefined;
  readonly outages?: Outages | undefined;
};

/** Whether a region's failure makes a list unreliable. The outage of a region without machines does not. */
export const failureMatters = ({ recorded = [] }: RegionFacts, region: string, { code }: BeltError): boolean =>
  code !== 'driver_unavailable' || recorded.length === 0 || recorded.includes(region);

/** Whether the error says nothing about the request itself, so that another region may answer the same request. */
export const isRegionFailure = (error: unknown): error is BeltError =>
  isBeltError(error) && ['driver_unavailable', 'driver_throttled', 'driver_auth'].includes(error.code);

const isCloudFailure = (error: unknown): boolean => isRegionFailure(error) || isBeltError(error, 'driver');

/** The error as its region's outage. It keeps the cloud's message and reason. */
export function asOutage(error: BeltError): BeltError {
  if (error.code === 'driver_unavailable') return error;
  const { message, reason, hint } = error;
  return new BeltError('driver_unavailable', message, { reason, hint, cause: error });
}

/** Treats every failure of a list as an outage if any of the `asked` regions has answered it. */
export function judgeRegions<T>(facts: RegionFacts, asked: readonly string[], answers: Answers<T>): Answers<T> {
  if (asked.every((region) => answers.down.has(region))) return answers;

  const down = new Map<string, BeltError>();
  for (const [region, error] of answers.down) {
    down.set(region, asOutage(error));
    // A role can lack the right to one kind of list in a region that works.
    if (facts.outages?.isSingledOut(region) && facts.outages.of(region) === undefined)
      facts.outages.add(region, asOutage(error), REMEMBER_MS);
  }
  return { found: answers.found, down };
}

/** Lists something in each region. Throws only when interrupted. */
export async function listRegions<T>(
  facts: RegionFacts,
  regions: readonly string[],
  list: (region: string) => Promise<readonly T[]>,
): Promise<Answers<T>> {
  return judgeRegions(facts, regions, await askEach(regions, REGIONS_AT_ONCE, list));
}

/**
 * Returns the answer of the first region that has one. Throws the first failure if none has. Once that takes long, all
 * regions are asked together, so that several unreachable ones cost no more than one. A slow region keeps its precedence,
 * unless the answer is the same everywhere.
 */
export async function firstAnswer<T>(
  regions: readonly string[],
  ask: (region: string) => Promise<T>,
  { isSameEverywhere = false } = {},
): Promise<T> {
  const [first = '', ...others] = new Set(regions);
  if (others.length === 0) return ask(first);

  const asked = new Map<string, Promise<T>>();
  const askOnce = (region: string): Promise<T> => {
    const answer = asked.get(region) ?? ask(region);
    asked.set(region, answer);
    return answer;
  };
  const askInOrder = async (): Promise<T> => {
    let firstFailure: unknown;
    for (const region of [first, ...others]) {
      try {
        return await askOnce(region);
      } catch (error) {
        if (!isCloudFailure(error)) throw error;
        firstFailure ??= error;
      }
    }
    throw firstFailure;
  };

  const fastest = Promise.withResolvers<T>();
  const askAll = (): void => {
    for (const region of others) askOnce(region).then(fastest.resolve, () => undefined);
  };
  const hedge = setTimeout(askAll, HEDGE_MS);
  try {
    return await (isSameEverywhere ? Promise.race([askInOrder(), fastest.promise]) : askInOrder());
  } finally {
    clearTimeout(hedge);
  }
}
