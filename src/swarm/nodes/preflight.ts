/**
 * Whether Docker's ports are open between those who join and those they join, before they do: an engine behind a closed
 * port only says that a call took too long, minutes later. Agents try by TCP; UDP (7946, 4789) shows itself only to a
 * peer that answers it, so that is not tried.
 */
import { chunk } from 'es-toolkit/array';

import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import { REACH_MAX } from '../../swarm-agent/protocol/network-calls.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { GOSSIP_PORT, SWARM_PORT } from '../../net/ports.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { Swarm } from '../client/swarm.ts';

/**
 * Other members that each joiner tries by gossip's port: a rule that is missing shows on some machine, without each
 * trying all.
 */
const PEERS = 3;

/** A machine and the host under which members reach it. */
export interface JoinPlace {
  readonly name: string;
  readonly host: string;
}

export interface Target {
  readonly name: string;
  /** `host:port`. */
  readonly address: string;
}

/** What one joiner tries. */
export interface JoinTrial {
  /** Without these it cannot join. */
  readonly managers: readonly Target[];
  /** Without these it joins, and its overlay networks suffer. */
  readonly peers: readonly Target[];
}

/** What a joiner tries: every manager, and a few of `members` drawn by `random`, uniform in [0, 1). */
export function trialOf(
  joiner: string,
  managers: readonly JoinPlace[],
  members: readonly JoinPlace[],
  random: () => number,
): JoinTrial {
  const drawn = new Set<JoinPlace>();
  // A few draws more than peers, since one may hit the joiner itself or a member twice; in a cluster of two no other
  // is there to be hit.
  for (let draw = 0; draw < PEERS * 4 && drawn.size < PEERS; draw += 1) {
    const place = members[Math.floor(random() * members.length)];
    if (place !== undefined && place.name !== joiner) drawn.add(place);
  }
  return {
    managers: managers.filter(({ name }) => name !== joiner).map((place) => target(place, SWARM_PORT)),
    peers: [...drawn].map((place) => target(place, GOSSIP_PORT)),
  };
}

/** What a manager tries, in parts that one call takes. */
export function slicesOf(joiners: readonly JoinPlace[]): Target[][] {
  const targets = joiners.map((place) => target(place, SWARM_PORT));
  return chunk(targets, REACH_MAX);
}

function target({ name, host }: JoinPlace, port: number): Target {
  return { name, address: joinHostPort(host, port) };
}

/** A sentence for each target that `from` did not reach. */
export function findings(from: string, targets: readonly Target[], { unreached }: CallResult<'node.reach'>): string[] {
  return unreached.map(
    ({ address, why }) =>
      `${from} cannot reach ${targets.find((one) => one.address === address)?.name ?? 'a machine'} at ${address} (${why})`,
  );
}

/**
 * Lets every manager try every joiner; what went wrong, by joiner. A manager whose agent does not answer says nothing
 * here: the join will.
 */
export async function tryFromManagers(
  swarm: Swarm,
  managers: readonly JoinPlace[],
  joiners: readonly JoinPlace[],
  limit: number,
  signal: AbortSignal,
): Promise<Map<string, string[]>> {
  const calls = managers.flatMap(({ name }) =>
    slicesOf(joiners.filter((joiner) => joiner.name !== name)).map((targets) => ({ name, targets })),
  );
  const found = new Map<string, string[]>();
  await runAll(
    calls,
    async ({ name, targets }) => {
      const said = await swarm.node(
        name,
        'node.reach',
        { addresses: targets.map(({ address }) => address) },
        { timeoutMs: 20_000 },
      );
      for (const one of said.unreached) {
        const joiner = targets.find(({ address }) => address === one.address)?.name ?? '';
        found.set(joiner, [...(found.get(joiner) ?? []), ...findings(name, targets, { unreached: [one] })]);
      }
    },
    { limit, signal, nameOf: ({ name }) => name },
  );
  return found;
}

/** Lets a joiner try what it needs. `blocking`: without it the join would fail. */
export async function tryFromJoiner(
  swarm: Swarm,
  joiner: string,
  { managers, peers }: JoinTrial,
): Promise<{ blocking: string[]; warnings: string[] }> {
  // More managers than one call takes are none that Docker could work with.
  const targets = [...managers, ...peers].slice(0, REACH_MAX);
  if (targets.length === 0) return { blocking: [], warnings: [] };
  const said = await swarm.node(
    joiner,
    'node.reach',
    { addresses: [...new Set(targets.map(({ address }) => address))] },
    { timeoutMs: 20_000 },
  );
  const needed = new Set(managers.map(({ address }) => address));
  const part = (blocking: boolean): string[] =>
    findings(joiner, targets, { unreached: said.unreached.filter(({ address }) => needed.has(address) === blocking) });
  return { blocking: part(true), warnings: part(false) };
}
