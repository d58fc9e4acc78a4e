/** One backup is restored twice, so the second swarm has a lower epoch than the one before it. Real agents and MinIO. */
import { expect, onTestFinished, test } from 'vitest';

import { readyNodes, startTeam } from './team.ts';

test('a new checkout recovers a lost quorum after the second restore', { timeout: 900_000 }, async () => {
  const team = await startTeam({ workers: 0, checksStore: true });
  onTestFinished(team.close);
  await team.job('ci', 'apply --yes');
  await team.job('ci', 'backup create');

  async function loseQuorumAndRecover() {
    await team.lose('mg1', 'mg2');
    await team.job('admin', 'recover --yes');
    expect(await readyNodes(team)).toEqual(['mg0', 'mg1', 'mg2']);
  }

  await team.lose();
  await team.job('ci', 'recover --yes --allow-data-loss');
  await loseQuorumAndRecover();

  // A member's first command writes to the store as soon as the restore has.
  let colleague;
  team.proxy.onAnswer = (method, url) => {
    if (method === 'PUT' && url.includes('/revisions/')) colleague ??= team.checkout('bob').belt('ls');
  };
  await team.lose();
  await team.job('ci', 'recover --yes --allow-data-loss');
  expect(await colleague).toMatchObject({ code: 0 });

  await loseQuorumAndRecover();
});

test('of two recoveries at once, one restores and the other changes nothing', { timeout: 900_000 }, async () => {
  const team = await startTeam({ workers: 0 });
  onTestFinished(team.close);
  await team.job('ci', 'apply --yes');
  await team.job('ci', 'backup create');
  await team.lose();

  const recoveries = ['admin', 'bob'].map((who) => team.checkout(who).belt('recover --yes --allow-data-loss'));
  const [winner, loser] = (await Promise.all(recoveries)).toSorted((one, other) => one.code - other.code);
  expect(winner).toMatchObject({ code: 0 });
  expect(loser).toMatchObject({ code: 5, stderr: expect.not.stringContaining('Restoring the swarm') });

  await team.job('ci', 'apply --yes');
  await team.job('ci', 'backup create');
  expect(await readyNodes(team)).toEqual(['mg0', 'mg1', 'mg2']);
});
