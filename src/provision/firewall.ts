/** Cloud firewalls: the options that all drivers share, and the interface that applies planned rules. */
import { cmd } from '../errors.ts';
import type { FirewallOptions } from '../machines/firewall-options.ts';
import { overflows, type RuleLimits } from '../planning/network/limits.ts';
import { parsePorts } from '../planning/network/open-ports.ts';
import type { AccessSettings } from '../planning/network/plan.ts';
import { baseRules, DEFAULT_RULES, type Rule, type RuleSet } from '../planning/network/rules.ts';
import type { ClusterTag } from '../machines/machine.ts';
import type { Problem } from './driver.ts';

/** Returns the access settings from a driver's options. Throws `config`. */
export function accessSettingsOf(options: FirewallOptions): AccessSettings {
  return {
    allowFrom: options.allow_from ?? [],
    open: options.open.map((ports) => parsePorts(ports, options.data_path_port)),
    openFrom: options.open_from,
    openOn: options.open_on,
  };
}

/** Returns the rules that the options define for every machine. Throws `config`. */
function rulesOfOptions(options: FirewallOptions): Rule[] {
  return baseRules({ ...DEFAULT_RULES, ...accessSettingsOf(options), dataPathPort: options.data_path_port });
}

/** The desired rules of the group that contains all machines. */
export interface DesiredRules {
  readonly rules: readonly Rule[];
  /** The ID of the group that represents all members. */
  readonly members: string;
  /** Keep the existing rules for CIDR blocks, because the operators' addresses are unknown. */
  readonly keepNetworks: boolean;
}

/** Returns the rules that the configuration alone requires for the group of all machines, whose ID is `members`. */
export function baseRulesOf(options: FirewallOptions, members = ''): DesiredRules {
  const rules = rulesOfOptions(options).filter(({ set }) => set === 'base');
  return { rules, members, keepNetworks: options.allow_from === undefined };
}

/** Returns the problems in the firewall options, for a driver's `validate`. */
export function firewallProblems(options: FirewallOptions, limits: RuleLimits): Problem[] {
  if (options.allow_from === undefined)
    return [
      {
        key: 'allow_from',
        message:
          "This key is required, because belt opens no ports to the internet by default. Set it to 'me', an address or 'anywhere' (ports 22 and 2378 only).",
        hint: cmd`belt cluster update allow_from=me`,
      },
    ];
  return overflows(rulesOfOptions(options), limits).map(({ needed, limit }) => ({
    key: 'allow_from',
    message: `allow_from, open and open_from require ${needed} firewall rules, but the limit is ${limit}`,
    hint: 'List fewer addresses, or use a CIDR range that contains them.',
  }));
}

/** Machines of one private network and the rules that they need. */
export interface PlannedPlace {
  readonly region: string;
  /** The driver's name for the network. */
  readonly network: string | null;
  readonly rules: readonly Rule[];
  readonly machines: readonly PlannedMachine[];
  readonly managers: readonly PlannedMachine[];
  /** The nodes with open service ports, if those ports are limited to a label. */
  readonly labelled: readonly PlannedMachine[];
}
export interface PlannedMachine {
  readonly id: string;
  readonly privateIpv4: string | null;
}

/** Returns a rule set of a network and the machines that it applies to. A set without machines has no rules. */
export function ruleSetOf(
  { rules, machines, managers, labelled }: PlannedPlace,
  set: RuleSet,
): { readonly rules: readonly Rule[]; readonly machines: readonly PlannedMachine[] } {
  const targets = { base: machines, managers, peers: machines, services: labelled }[set];
  return { rules: targets.length === 0 ? [] : rules.filter((rule) => rule.set === set), machines: targets };
}

/** The rule changes in one network. Each rule has the form `tcp 22 203.0.113.7/32`. */
export interface RuleChange {
  readonly region: string;
  readonly added: readonly string[];
  readonly removed: readonly string[];
  /** Rules that belt did not create, which are kept. */
  readonly foreign: readonly string[];
}

export interface Firewalls {
  readonly limits: RuleLimits;
  /** Rejects within seconds if a region is down. A driver that has this gets one `apply` for each region. */
  checkRegion?(cluster: ClusterTag, region: string, signal: AbortSignal): Promise<unknown>;
  /** Returns what `apply` would change in the rules. It only reads. */
  compare: Firewalls['apply'];
  /**
   * Applies the planned rules, adding before removing. Removes only belt's own: those with a mark or, if the cloud has
   * no marks, those `recorded` (`tcp 80 0.0.0.0/0`) by earlier plans.
   */
  apply(
    cluster: ClusterTag,
    places: readonly PlannedPlace[],
    recorded: readonly string[],
    signal: AbortSignal,
  ): Promise<RuleChange[]>;
}

interface Difference {
  readonly missing: readonly string[];
  readonly surplus: readonly string[];
  readonly foreign: readonly string[];
}

export const ruleChangeOf = (region: string, differences: readonly Difference[]): RuleChange => ({
  region,
  added: differences.flatMap(({ missing }) => missing),
  removed: differences.flatMap(({ surplus }) => surplus),
  foreign: differences.flatMap(({ foreign }) => foreign),
});
