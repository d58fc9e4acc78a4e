/** A repeated request is done once; one so old that the cluster has forgotten its first try is not done at all. */
import { randomBytes } from 'node:crypto';
import { afterEach, expect, test } from 'vitest';

import { REQUESTS_REMEMBERED, RequestTable } from '../../../src/swarm-agent/store/requests.ts';
import { Harness, leaderOf } from '../node/harness.ts';

let harness: Harness;
afterEach(() => (harness as Harness | undefined)?.close());

test('a repeat is told from a first try by its age, also through a manager that does not lead', async () => {
  // The managers share one event loop, which the writes below block. That must not start an election.
  harness = new Harness({ raft: { electionMsMin: 4_000 } });
  const { managers } = await harness.cluster(3);
  const leader = leaderOf(managers)!;
  const follower = managers.find((machine) => machine !== leader)!;
  const request = randomBytes(16).toString('hex');
  const label = (id: string, set: Record<string, string>, ageMs?: number) =>
    harness.client.cluster([follower.endpoint], 'nodes.label', { node: 'mg0', set }, { request: id, ageMs });
  await label(request, { a: '1' });
  await label(randomBytes(16).toString('hex'), { a: '2' });
  // Remembered: the repeat is answered with the first result, and changes nothing.
  await label(request, { a: '1' }, 1000);
  expect((await harness.nodes(leader))[0]?.labels).toEqual({ a: '2' });

  const { group } = leader.agent!.manager!;
  for (let sent = 0; sent < REQUESTS_REMEMBERED; sent += 1024) {
    await Promise.all(
      Array.from({ length: 1024 }, (_, n) =>
        group.write(`fill-${sent + n}`, { type: 'setting.set', key: 'fill', value: String(n) }),
      ),
    );
  }
  await expect(label(request, { a: '1' }, 60_000)).rejects.toMatchObject({
    code: 'outcome_unknown',
    message: expect.stringContaining('too old to check for duplicates') as string,
  });
  expect((await harness.nodes(leader))[0]?.labels).toEqual({ a: '2' });
  await label(randomBytes(16).toString('hex'), { a: '3' });
  expect((await harness.nodes(leader))[0]?.labels).toEqual({ a: '3' });
});

const sent = (at: number) => ({ id: `request-${at}`, at, level: 1, change: { type: 'certificate.prune' } }) as const;

test('the last requests are known with their results, and no others', () => {
  const table = new RequestTable(5);
  for (let at = 1; at <= 10_000; at++) {
    expect(table.result(sent(at))).toBeNull();
    const result =
      at % 3 === 0 ? ({ ok: false, code: 'refused', message: `${at}` } as const) : { ok: true as const, revision: at };
    table.remember(sent(at), result);
    expect(table.result({ ...sent(at), first: at })).toEqual(result);
    // The oldest that is remembered, and the one that has just gone.
    if (at > 4) expect(table.result(sent(at - 4))).toMatchObject({ ok: (at - 4) % 3 !== 0 });
    if (at > 5) expect(table.result({ ...sent(at - 5), first: at - 5 })).toMatchObject({ code: 'outcome_unknown' });
  }
  const asNow = table.oldestFirst();
  table.remember(sent(10_001), { ok: true, revision: 10_001 });
  expect(Array.from(asNow, ({ at, result }) => [at, result.ok])).toEqual([
    [9996, false],
    [9997, true],
    [9998, true],
    [9999, false],
    [10_000, true],
  ]);
  expect(table.horizon).toBe(9996);
});
