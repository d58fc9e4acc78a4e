/** Converts planned rules to firewall rules, and determines who owns existing rules. Pure. */
import { chunk } from 'es-toolkit/array';

import { canonicalCidr } from '../../src/net/cidr.ts';
import type { RuleLimits } from '../../src/planning/network/limits.ts';
import type { Rule } from '../../src/planning/network/rules.ts';
import type { Firewall, FoundRule } from './responses.ts';
import { allows, type Judgement, namesOf, ownerIn, plainRules, portOf, SOURCES_MAX } from './rule-owner.ts';

/** DigitalOcean's limits on rules per firewall and sources per rule. */
export const RULE_LIMITS: RuleLimits = { rules: 50, sources: SOURCES_MAX };

/** A rule as belt creates it. */
export type InboundRule = {
  readonly protocol: string;
  readonly ports: string;
  readonly sources: { readonly addresses?: readonly string[]; readonly tags?: readonly string[] };
};

/** How a firewall's rules differ from those that are planned. */
export interface RuleDifference {
  readonly missing: string[];
  /** Unplanned rules that belt created, or that match those of an earlier release. */
  readonly surplus: string[];
  /** Rules that belt does not own, each as `tcp 80 0.0.0.0/0` or `deny tcp 80 0.0.0.0/0`. */
  readonly foreign: string[];
  /** The complete target list: planned rules plus foreign rules. */
  readonly rules: (InboundRule | FoundRule)[];
}

/**
 * Compares a firewall with the plan. Foreign rules are kept unchanged. If a user added sources to one of belt's rules,
 * only belt's surplus sources are removed.
 */
export function compareRules(
  firewall: Pick<Firewall, 'inbound_rules'>,
  desired: readonly InboundRule[],
  scope: Judgement,
): RuleDifference {
  const found: readonly FoundRule[] = firewall.inbound_rules ?? [];
  const plain = plainRules(found);
  const desiredTexts = new Set(ruleTexts(desired));
  const ownerOf = ownerIn(plain, desiredTexts, scope);
  const surplus: string[] = [];
  const foreign: string[] = [];
  const kept: FoundRule[] = [];
  for (const rule of found) {
    const textOf = (name: string): string => `${allows(rule) ? '' : `${rule['action']} `}${portOf(rule)} ${name}`;
    const owner = (name: string) => (plain.includes(rule) ? ownerOf(rule, name) : null);
    const isKept = (name: string): boolean =>
      owner(name) === null || (scope.keepOperators && owner(name) === 'operator');
    const isSurplus = (name: string): boolean => !isKept(name) && !desiredTexts.has(textOf(name));
    const [names, resources] = [namesOf(rule), resourcesOf(rule)];
    surplus.push(...names.filter(isSurplus).map(textOf));
    foreign.push(...[...names.filter((name) => owner(name) === null), ...resources].map(textOf));
    if (!names.some(isKept) && resources.length === 0 && names.length > 0) continue;
    kept.push(names.some(isSurplus) ? without(rule, isSurplus) : rule);
  }
  const existing = new Set(ruleTexts(found.filter(allows)));
  const covered = new Set(ruleTexts(kept.filter(allows)));
  const managed = desired.map((rule) => without(rule, (name) => covered.has(`${portOf(rule)} ${name}`)));
  return {
    missing: [...desiredTexts].filter((text) => !existing.has(text)),
    surplus,
    foreign,
    rules: [...managed.filter((rule) => namesOf(rule).length > 0), ...kept],
  };
}

/** Formats a rule's droplets, load balancers and Kubernetes clusters as one string, empty if there are none. */
function resourcesOf({ sources: { addresses: _addresses, tags: _tags, ...rest } }: FoundRule): string[] {
  const named = Object.entries(rest).filter(([, ids]) => Array.isArray(ids) && ids.length > 0);
  return named.length === 0 ? [] : [named.flat(2).join(' ')];
}

function without(rule: FoundRule, isRemoved: (name: string) => boolean): FoundRule {
  const { addresses, tags } = rule.sources;
  const sources = {
    ...rule.sources,
    ...(addresses == null ? {} : { addresses: addresses.filter((address) => !isRemoved(canonicalCidr(address))) }),
    ...(tags == null ? {} : { tags: tags.filter((tag) => !isRemoved(tag)) }),
  };
  return { ...rule, sources };
}

/**
 * Converts planned rules to inbound rules. `members` lists the networks of the cluster's machines. Firewalls do not
 * support ESP, and public rules also cover IPv6.
 */
export function inboundRules(rules: readonly Rule[], members: readonly string[]): InboundRule[] {
  return rules.flatMap(({ protocol, first, last, sources }) => {
    if (protocol === 'esp') return [];
    const all = sources.flatMap((source) => {
      if (source.kind === 'members') return members;
      return source.cidr === '0.0.0.0/0' ? ['0.0.0.0/0', '::/0'] : [source.cidr];
    });
    const addresses = [...new Set(all)];
    const ports = first === last ? `${first}` : `${first}-${last}`;
    const max = RULE_LIMITS.sources ?? addresses.length;
    return chunk(addresses, max).map((part) => ({
      protocol,
      ports,
      sources: { addresses: part },
    }));
  });
}

/** Returns one string per rule source. */
export function ruleTexts(rules: readonly FoundRule[]): string[] {
  return rules.flatMap((rule) => namesOf(rule).map((name) => `${portOf(rule)} ${name}`));
}
