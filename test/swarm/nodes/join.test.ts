/** The calls and retries of a join of many machines. */
import { describe, expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import type { Machine } from '../../../src/machines/machine.ts';
import { joinMachines } from '../../../src/swarm/nodes/join.ts';
import type { SwarmAccess } from '../../../src/swarm/client/access.ts';

const machines = Array.from({ length: 40 }, (_, index) => ({ name: `node${index}`, driver: 'local' }) as Machine);
const unreachable = (machine: string): BeltError =>
  new BeltError('unreachable', `${machine} does not answer`, { machine });

/** Machines without SSH whose agents fail the specified number of calls at first. */
function fleet(failedCalls: number, listed: readonly string[] = []) {
  const requested = new Map<string, number>();
  const calls: string[] = [];
  const swarm = {
    cache: { managers: [{ name: 'mg0' }], bootstrapped: [], revoked: [], keyOf: () => 'key', learnAgents: () => {} },
    addressesFor: () => () => ['mg0:2378'],
    formed: () => Promise.resolve(true),
    cluster: (call: string) => {
      calls.push(call);
      return Promise.resolve({ nodes: listed.map((name) => ({ name, id: name })), certificates: [] });
    },
    node: (name: string) => {
      const times = (requested.get(name) ?? 0) + 1;
      requested.set(name, times);
      if (listed.includes(name)) return Promise.reject(new BeltError('refused', 'it is a manager that counts'));
      return times <= failedCalls
        ? Promise.reject(unreachable(name))
        : Promise.resolve({ role: 'worker', already: false });
    },
  };
  const access = {
    swarm,
    connections: { connectAtOnce: ({ name }: Machine) => Promise.reject(unreachable(name)) },
    cluster: { id: 'c'.repeat(32), name: 'site' },
    authority: {},
    roots: '',
    engineOf: () => ({ kind: 'none' }),
    now: () => 0,
    signal: new AbortController().signal,
    limit: 10,
  };
  const request = { machines, role: 'worker', managers: ['mg0:2378'] } as const;
  const reports: { done?: number | undefined; failed?: number | undefined }[] = [];
  const join = () =>
    joinMachines(access as unknown as SwarmAccess, request, (event) => 'done' in event && reports.push(event));
  return { join, calls, reports };
}

describe('a join of many machines', () => {
  test('retries a busy agent without SSH', async () => {
    const { join, calls, reports } = fleet(1);
    const outcomes = await join();
    expect(outcomes.map(({ name, ok }) => (ok ? name : ''))).toEqual(machines.map(({ name }) => name));
    expect(calls).toEqual(['token.show', 'cluster.nodes']);
    expect(reports.at(-1)).toMatchObject({ done: 40, failed: 0 });
  });
  test('suggests a fix for a machine that lost its swarm state but is still a member', async () => {
    const [first, second] = await fleet(0, ['node0']).join();
    expect(first).toMatchObject({ ok: false, error: { next: 'belt swarm leave node0 --dry-run' } });
    expect(second).toMatchObject({ ok: true });
  });
  test('does not refetch cluster-wide lists for each unreachable agent', async () => {
    const { join, calls, reports } = fleet(Number.POSITIVE_INFINITY);
    const outcomes = await join();
    expect(outcomes.every((one) => !one.ok && one.error.message.startsWith(`${one.name} does not answer`))).toBe(true);
    expect(calls).toEqual(['token.show', 'cluster.nodes', 'cluster.nodes', 'certs.list']);
    expect(reports.at(-1)).toMatchObject({ done: 0, failed: 40 });
  });
});
