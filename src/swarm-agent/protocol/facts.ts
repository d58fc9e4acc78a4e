/** The cluster record `facts`: the settings that apply to every operator, deploy token and controller. */
import * as v from 'valibot';

import { type Facts, isGuard } from '../../planning/facts/fact.ts';

export const FACTS_RECORD = 'facts';

const Printable = v.pipe(v.string(), v.regex(/^\P{Cc}{0,1024}$/u));

/** A reader validates each value that it uses, and keeps the keys that it does not know. */
export const StoredFacts: v.GenericSchema<unknown, Facts> = v.record(
  Printable,
  v.object({
    value: v.unknown(),
    by: Printable,
    at: v.pipe(v.number(), v.minValue(0), v.maxValue(8e15)),
    former: v.pipe(v.array(Printable), v.maxLength(256)),
    isInherited: v.optional(v.boolean()),
  }),
);

export const FactsRecord = v.object({ version: v.literal(1), facts: StoredFacts });
export type FactsRecord = v.InferOutput<typeof FactsRecord>;

/** Whether the cluster has `protected: true`. */
export const isProtected = (facts: Facts): boolean => facts['protected']?.value === true;

/** The facts that a deploy token or a read-only certificate may read. */
export const guardsIn = <T>(facts: Readonly<Record<string, T>>): Record<string, T> =>
  Object.fromEntries(Object.entries(facts).filter(([key]) => isGuard(key)));
