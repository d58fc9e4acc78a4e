/** Checks planned firewall rules against each cloud's limits. */
import { type Rule, RULE_SETS, type Source } from './rules.ts';

/** A cloud's limits on one group (firewall) of rules. */
export interface RuleLimits {
  /** Rules in a group. */
  readonly rules: number;
  /** Sources per rule. Null if each source needs its own rule. */
  readonly sources: number | null;
  /** Sources in all rules of a group together, where that is limited too. */
  readonly effective?: number;
  /** Rules that the driver itself adds to the base group. */
  readonly added?: number;
}

export interface Overflow {
  readonly group: Rule['set'];
  /** The number of rules required, and the number allowed. */
  readonly needed: number;
  readonly limit: number;
}

/** Counts the cloud rules that the planned rules expand to. */
export function countRules(rules: readonly Rule[], limits: RuleLimits): number {
  const of = (sources: readonly Source[]): number =>
    limits.sources === null ? sources.length : Math.ceil(sources.length / limits.sources);
  return rules.reduce((sum, { sources }) => sum + of(sources), 0);
}

const countSources = (rules: readonly Rule[]): number =>
  rules.flatMap(({ sources }) => sources).filter(({ kind }) => kind === 'block').length;

/** Returns the groups that exceed the cloud's limit. */
export function overflows(rules: readonly Rule[], limits: RuleLimits): Overflow[] {
  return RULE_SETS.flatMap((group) => {
    const planned = rules.filter(({ set }) => set === group);
    const needed = countRules(planned, limits) + (group === 'base' ? (limits.added ?? 0) : 0);
    if (needed > limits.rules) return [{ group, needed, limit: limits.rules }];
    const [sources, { effective = Infinity }] = [countSources(planned), limits];
    return sources > effective ? [{ group, needed: sources, limit: effective }] : [];
  });
}

/** Returns how many more members in other networks fit in the managers' group. */
export function remainingRuleCapacity(rules: readonly Rule[], limits: RuleLimits): number {
  const managers = rules.filter(({ set }) => set === 'managers');
  const free = limits.rules - countRules(managers, limits);
  const capacity = limits.sources === null ? free : free * limits.sources;
  return Math.max(0, Math.min(capacity, (limits.effective ?? Infinity) - countSources(managers)));
}
