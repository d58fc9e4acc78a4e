/**
 * Checks Docker's management port between the managers and the machines that join. An engine behind a closed port only
 * reports a timeout, minutes later. The ports of the overlay networks are tested after the join.
 */
import { chunk } from 'es-toolkit/array';

import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import { REACH_MAX } from '../../swarm-agent/protocol/network-calls.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { SWARM_PORT } from '../../net/ports.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { Swarm } from '../client/swarm.ts';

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

/** Lets a joiner try the managers. Returns those that it does not reach, and a sentence for each. */
export async function tryFromJoiner(
  swarm: Swarm,
  joiner: string,
  managers: readonly JoinPlace[],
): Promise<{ readonly closed: string[]; readonly sentences: string[] }> {
  // More managers than one call takes are none that Docker could work with.
  const [targets] = slicesOf(managers.filter(({ name }) => name !== joiner));
  if (targets === undefined) return { closed: [], sentences: [] };

  const addresses = [...new Set(targets.map(({ address }) => address))];
  const answer = await swarm.node(joiner, 'node.reach', { addresses }, { timeoutMs: 20_000 });
  const closed = targets.filter(({ address }) => answer.unreached.some((one) => one.address === address));
  return { closed: closed.map(({ name }) => name), sentences: findings(joiner, targets, answer) };
}
