/** Formats a network plan as JSON and as table cells. Pure. */
import { isPlaceholder } from './planned-machines.ts';
import type { ObservedNetwork } from './observed.ts';
import type { NetworkPlan } from './plan.ts';
import type { Rule, Source } from './rules.ts';

/** A block of addresses, or the members of a network. */
const sourceText = (source: Source): string => (source.kind === 'members' ? 'members' : source.cidr);

/** Replaces a placeholder address with null. */
const known = (address: string | null): string | null => (address === null || isPlaceholder(address) ? null : address);

/** The document of `belt network --json`. */
export function networkDocument({ kind, mtu, addresses, networks, flows, refusals }: NetworkPlan) {
  const ruleOf = ({ to, protocol, first, last, sources, why }: Rule) => {
    const ports = first === 0 ? null : [first, last];
    const from = sources.map((source) => known(sourceText(source)) ?? 'to come');
    return { to, protocol, ports, from, why };
  };
  return {
    kind,
    mtu,
    machines: addresses.map((one) => ({ ...one, operator: known(one.operator), node: known(one.node) })),
    networks: networks.map(({ network, driver, region, rules, remainingCapacity }) => {
      return { network, driver, region, roomForMembers: remainingCapacity, rules: rules.map(ruleOf) };
    }),
    paths: flows.map((flow) => ({ ...flow, address: known(flow.address) })),
    refusals: refusals.map(({ code, message, next }) => ({ code, message, next })),
  };
}

/** {@link networkDocument} with Docker's own values. `docker` is null for a machine that shows only the plan. */
export function observedDocument(plan: NetworkPlan, { mtu, engines, overlays }: ObservedNetwork) {
  const document = networkDocument(plan);
  const machines = document.machines.map((machine) => {
    const docker = engines.get(machine.name) ?? null;
    return { ...machine, node: machine.node && (docker?.address ?? machine.node), docker };
  });
  return { ...document, mtu, machines, overlays };
}

/** Formats an address that may not be assigned yet. */
export const addressText = (address: string | null): string => known(address) ?? 'pending';

/** `22/tcp`, `5000:5010/udp`, `esp`. */
export function portText({ protocol, first, last }: Rule): string {
  return first === 0 ? protocol : `${first === last ? first : `${first}:${last}`}/${protocol}`;
}

/** The number of sources listed in a table row. */
const SOURCES_SHOWN = 3;

/** Lists the first sources and counts the rest. */
export function fromText(sources: readonly Source[]): string {
  const resolved = sources.map(sourceText).filter((text) => !isPlaceholder(text));
  const [more, pending] = [resolved.length - SOURCES_SHOWN, sources.length - resolved.length];
  const rest = [more > 0 ? `${more} more` : '', pending > 0 ? `${pending} pending` : ''];
  return [...resolved.slice(0, SOURCES_SHOWN), ...rest].filter((part) => part !== '').join(', ');
}
