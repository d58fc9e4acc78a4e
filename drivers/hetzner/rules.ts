/** Converts planned rules to firewall rules, and compares them with a firewall's. Pure. */
import { chunk } from 'es-toolkit/array';

import { canonicalCidr } from '../../src/net/cidr.ts';
import type { RuleLimits } from '../../src/planning/network/limits.ts';
import type { Rule } from '../../src/planning/network/rules.ts';
import type { FirewallRule } from './schemas.ts';

const SOURCES_MAX = 100;
export const RULE_LIMITS = { rules: 50, sources: SOURCES_MAX, effective: 500 } as const satisfies RuleLimits;

/** The description that marks a rule as belt's. */
const MARK = 'belt';

export type PlannedRule = Pick<Rule, 'protocol' | 'first' | 'last' | 'sources'>;

/** Rules for members are left out, because firewalls do not filter private networks. */
export function firewallRules(rules: readonly PlannedRule[]): FirewallRule[] {
  const byPort = Map.groupBy(rules, ({ protocol, first, last }) => `${protocol} ${first} ${last}`);
  return [...byPort.values()].flatMap((same) => {
    const { protocol, first, last } = same[0] as PlannedRule;
    const blocks = same
      .flatMap(({ sources }) => sources)
      .flatMap((source) => (source.kind === 'block' ? [canonicalCidr(source.cidr)] : []));
    const sources = blocks.includes('0.0.0.0/0') ? ['0.0.0.0/0', '::/0'] : [...new Set(blocks)];
    const hasPorts = protocol === 'tcp' || protocol === 'udp';
    return chunk(sources, SOURCES_MAX).map((part) => ({
      direction: 'in',
      protocol,
      ...(hasPorts ? { port: first === last ? `${first}` : `${first}-${last}` } : {}),
      source_ips: part,
      description: MARK,
    }));
  });
}

/** Each entry is one source of a rule, such as `tcp 22 203.0.113.7/32`. */
export interface RuleDifference {
  readonly missing: string[];
  readonly surplus: string[];
  readonly foreign: string[];
  /** The rules that the firewall should have, including the user's own. */
  readonly rules: FirewallRule[];
}

function textsOf({ direction, protocol, port, source_ips, destination_ips = [] }: FirewallRule): string[] {
  const start = [direction === 'in' ? null : direction, protocol, port].filter((word) => word != null).join(' ');
  return [...source_ips, ...destination_ips].map((block) => `${start} ${block}`);
}

/** With `keepsOwn`, none of belt's rules is removed. */
export function compareRules(
  found: readonly FirewallRule[],
  wanted: readonly FirewallRule[],
  keepsOwn = false,
): RuleDifference {
  const own = found.filter(({ description }) => description === MARK);
  const others = found.filter((rule) => !own.includes(rule));
  const kept = keepsOwn ? found : others;
  const [have, want, covered] = [found, wanted, kept].map((rules) => new Set(rules.flatMap(textsOf))) as [
    Set<string>,
    Set<string>,
    Set<string>,
  ];
  // The API rejects a rule that duplicates another.
  const added = wanted.filter((rule) => textsOf(rule).some((text) => !covered.has(text)));
  return {
    missing: [...want].filter((text) => !have.has(text)),
    surplus: keepsOwn ? [] : own.flatMap(textsOf).filter((text) => !want.has(text)),
    foreign: others.flatMap(textsOf),
    rules: [...added, ...kept],
  };
}
