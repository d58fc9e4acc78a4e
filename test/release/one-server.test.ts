/** The upgrade guide's command works on a cluster of one server. */
import { expect, onTestFinished, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { RELEASE_COMMIT, releasedBelt } from './released-agent.ts';

test('the agent of the only manager is upgraded without a flag', { timeout: 900_000 }, async () => {
  const site = new CrashSite();
  onTestFinished(() => site.end());
  const old = releasedBelt(site, RELEASE_COMMIT);
  await old('create 512mb mg0');
  await old('swarm init mg0');

  const reboot = await site.quick('swarm upgrade --agent --reboot mg0');
  expect(reboot).toMatchObject({ code: 5, stderr: expect.stringContaining('--allow-quorum-loss') });

  const upgrade = await site.belt('swarm upgrade --agent --healthy-for 1s mg0'.split(' '));
  expect(upgrade).toMatchObject({ code: 0, stderr: expect.stringContaining('tasks keep running') });
  expect(JSON.parse(await site.done('swarm nodes --json'))).toMatchObject([
    { status: 'ready', agentStatus: 'current' },
  ]);
});
