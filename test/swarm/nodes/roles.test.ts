import { expect, test } from 'vitest';

import type { BeltError } from '../../../src/errors.ts';
import { ObservationFeed } from '../../../src/swarm/client/observation-feed.ts';
import { changeRoles, guardLoss } from '../../../src/swarm/nodes/roles.ts';
import type { Swarm } from '../../../src/swarm/client/swarm.ts';

/**
 * Promotes node1 in a swarm whose leader calls it down for `downMs` on its way; whether it answers the operator itself,
 * or is back after a while.
 */
async function promote({ downMs, answersFromMs }: { downMs: number; answersFromMs: number }) {
  let now = 0;
  const node = () => (now < downMs ? { status: 'down', becoming: 'manager' } : { status: 'ready', becoming: null });
  const cluster = (call: string): Promise<unknown> =>
    Promise.resolve(call === 'nodes.promote' ? { changed: true } : { nodes: [{ name: 'node1', ...node() }] });
  const healths = ([machine]: string[]): Promise<unknown> =>
    Promise.resolve([{ machine, health: now >= answersFromMs ? { machine } : null }]);
  const swarm = {
    cluster,
    healths,
    // An older manager sends no observations.
    watch: () => new ObservationFeed(async () => undefined),
    survey: async () => undefined,
    forgetSurvey: () => undefined,
    renewSurvey: () => undefined,
    connectAhead: () => undefined,
    driverOf: () => 'local',
  } as unknown as Swarm;
  const pace = { now: () => now, pause: (ms: number) => Promise.resolve(void (now += ms)) };
  const [outcome] = await changeRoles(
    swarm,
    'promote',
    ['node1'],
    false,
    new AbortController().signal,
    () => undefined,
    pace,
  );
  return { outcome, now };
}

test('a node that the leader has not heard of for a while on its way to its new role, and that answers, is waited for', async () => {
  expect((await promote({ downMs: 30_000, answersFromMs: 0 })).outcome).toMatchObject({ ok: true, value: true });
});

test('one whose agent died on the way is waited for until it is back', async () => {
  expect((await promote({ downMs: 8_000, answersFromMs: 6_000 })).outcome).toMatchObject({ ok: true, value: true });
});

test('one that does not answer for ten seconds is down', async () => {
  const { outcome, now } = await promote({ downMs: Infinity, answersFromMs: Infinity });
  expect(outcome).toMatchObject({
    ok: false,
    error: { code: 'unreachable', message: expect.stringContaining('node1 is down') as string },
  });
  expect(now).toBeLessThan(11_000);
});

test('one that answers and never gets there is given up after a minute', async () => {
  expect((await promote({ downMs: Infinity, answersFromMs: 0 })).outcome).toMatchObject({
    ok: false,
    error: { code: 'timeout' },
  });
});

/** What is said where `names` of mg0, mg1 and mg2 go and only `reachable` answer. */
async function refusal(
  act: 'demote' | 'leave',
  reachable: string[],
  names: string[],
  force = false,
  unseen?: string,
): Promise<string> {
  const voters = ['mg0', 'mg1', 'mg2'].map((name) => ({ name, id: name, address: '', voter: true, datacenter: '' }));
  const survey = { voters, reachable, left: [], leader: 'mg0', epoch: 0, wrong: [], agreed: true };
  // A manager that the others hear may be out of this operator's reach.
  const heard = (name: string): boolean => reachable.includes(name) || name === unseen;
  const managers = voters.map(({ name }) => ({ name, status: heard(name) ? 'reachable' : 'unreachable' }));
  const cluster = (() => Promise.resolve({ managers })) as unknown as Swarm['cluster'];
  const swarm = { census: () => Promise.resolve(survey), cluster, driverOf: () => 'local', isThere: () => true };
  return guardLoss(swarm, act, names, force).then(
    () => 'allowed',
    (error: unknown) => `${(error as BeltError).message} | ${(error as BeltError).next}`,
  );
}

test('a refusal names only what gets past it', async () => {
  const all = ['mg0', 'mg1', 'mg2'];
  const alone = '1 of 3 managers reachable, 2 needed';
  const without =
    'would lose quorum: 1 of 2 managers reachable, 2 needed | belt start mg2; belt swarm leave mg2 --dry-run; Promote other nodes first.';
  expect(await refusal('leave', ['mg0', 'mg1'], ['mg0'])).toBe(`Removing mg0 ${without}`);
  expect(await refusal('leave', ['mg0'], ['mg0'])).toMatch(`${alone} | belt recover`);
  expect(await refusal('leave', ['mg0'], all)).toMatch(`${alone} | Pass --force`);
  expect(await refusal('leave', ['mg0'], all, true)).toBe('allowed');
  expect(await refusal('demote', all, all, true)).toMatch(/would leave no managers \| Promote other nodes first\.$/);
  // The managers could never agree on it.
  expect(await refusal('demote', ['mg0', 'mg1'], ['mg0'], true)).toBe(`Demoting mg0 ${without}`);
  expect(await refusal('leave', ['mg0', 'mg1'], ['mg0'], true)).toBe(`Removing mg0 ${without}`);
  expect(await refusal('leave', ['mg0', 'mg1'], ['mg0'], true, 'mg2')).toBe('allowed');
  expect(await refusal('leave', ['mg0', 'mg1'], ['mg0', 'mg2'], true)).toBe('allowed');
});
