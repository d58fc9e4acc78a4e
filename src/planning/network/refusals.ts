/** Finds pairs of machines that cannot reach each other, before anything is created. */
import { cmd, type HintInput } from '../../errors.ts';
import type { Command } from '../../hint.ts';
import { groupByNetwork, disconnectedPairs, type Peerings, type Place } from './place.ts';
import { isBehindNat, ownAddress, reach } from './reach.ts';

/** How the cluster's engines connect to each other. */
export type NetworkKind = 'private' | 'mesh';

export interface PathRefusal {
  readonly code: 'both_behind_nat' | 'no_path' | 'spans_networks' | 'no_network';
  /** The source and destination of the connection. */
  readonly from: string;
  readonly to: string;
  readonly message: string;
  readonly hint: HintInput;
}

/** The maximum number of refusals reported. */
export const REFUSALS_MAX = 20;

/**
 * Returns the required connections that have no route: agents to managers, managers to each other, and engines to
 * engines (in a mesh, one end must be public). One pair represents all pairs of the same two networks.
 */
export function refusals(places: readonly Place[], kind: NetworkKind, peerings: Peerings): PathRefusal[] {
  const samples = samplesOf(places);
  const all = [
    ...agentPairs(samples).map(([from, to]) => refuseAgents(from, to, peerings)),
    ...(kind === 'mesh'
      ? meshPairs(samples).map(([from, to]) => refuseMesh(from, to, peerings))
      : disconnectedPairs(withEngines(samples), peerings).map(([a, b]) => refuseEngines(a, b))),
  ].filter((refusal) => refusal !== null);
  const seen = new Set<string>();
  const unique = all.filter(({ from, to }) => {
    const key = [from, to].toSorted().join(' ');
    return !seen.has(key) && seen.add(key) !== undefined;
  });
  return unique.slice(0, REFUSALS_MAX);
}

/** Picks one machine for each combination of network, role, address type and engine. The rest have the same routes. */
function samplesOf(places: readonly Place[]): Place[] {
  const kinds = new Map<string, Place>();
  for (const place of places) {
    const { name, network, role, privateIpv4, hasEngine } = place;
    const key = `${network ?? `none ${name}`} ${role} ${isBehindNat(place)} ${privateIpv4 === null} ${hasEngine}`;
    if (!kinds.has(key)) kinds.set(key, place);
  }
  return [...kinds.values()];
}

function agentPairs(samples: readonly Place[]): [Place, Place][] {
  const managers = samples.filter(({ role }) => role === 'manager');
  return samples.flatMap((from) => managers.filter((to) => to !== from).map((to): [Place, Place] => [from, to]));
}

const withEngines = (samples: readonly Place[]): Place[] => samples.filter(({ hasEngine }) => hasEngine);

function meshPairs(samples: readonly Place[]): [Place, Place][] {
  const engines = withEngines(samples);
  return engines.flatMap((from, at) => engines.slice(at + 1).map((to): [Place, Place] => [from, to]));
}

const describeMachine = ({ name, network }: Place): string => `${name} (${network ?? 'no private network'})`;

function refuseAgents(from: Place, to: Place, peerings: Peerings): PathRefusal | null {
  const found = reach(from, to, peerings);
  // A loopback address on belt's computer: any other machine that connects to it reaches itself.
  const isOutside = from.driver !== to.driver && ownAddress(from)?.startsWith('127.') !== true;
  if (isOutside && found.via === 'public' && found.address.startsWith('127.'))
    return {
      code: 'no_path',
      from: from.name,
      to: to.name,
      message: `${from.name} cannot join ${to.name}: machines of the ${to.driver} driver are only reachable from this computer`,
      hint: cmd`belt cluster new --driver ${from.driver} <new-cluster>`,
    };
  if (found.via !== null || found.why === 'no_address') return null;
  const both = found.why === 'both_behind_nat';
  return {
    code: found.why,
    from: from.name,
    to: to.name,
    message: `${describeMachine(from)} has no route to manager ${describeMachine(to)}: ${both ? 'both are behind NAT' : `${to.name} has no public address`}`,
    hint: {
      commands: peerCommands(from, to),
      text: `Give ${to.name} a public address, put both in one network, or peer the networks and set peered_networks.`,
    },
  };
}

function refuseEngines(a: Place, b: Place): PathRefusal {
  const none = [a, b].find(({ network }) => network === null);
  return {
    code: none === undefined ? 'spans_networks' : 'no_network',
    from: a.name,
    to: b.name,
    message:
      none === undefined
        ? `${describeMachine(a)} and ${describeMachine(b)} are in different networks, but Docker engines connect by private address only`
        : `${none.name} is not in a private network, but Docker engines connect by private address only`,
    hint: {
      commands: [...peerCommands(a, b), cmd`belt cluster update engine=none`],
      text: 'Put the nodes in one network, peer the networks and set peered_networks, or run without Docker Engine.',
    },
  };
}

function refuseMesh(from: Place, to: Place, peerings: Peerings): PathRefusal | null {
  if (groupByNetwork([from, to], peerings).length === 1) return null;
  if (!isBehindNat(from) || !isBehindNat(to)) return null;
  return {
    code: 'both_behind_nat',
    from: from.name,
    to: to.name,
    message: `Cannot create a tunnel between ${describeMachine(from)} and ${describeMachine(to)}: both are behind NAT`,
    hint: 'Give one of them a public address, or put both in one network.',
  };
}

/** Returns the command that declares two networks as peered, if both machines have a network. */
function peerCommands({ network: a }: Place, { network: b }: Place): Command[] {
  return a === null || b === null ? [] : [cmd`belt cluster update peered_networks=${a}+${b}`];
}
