/** belt takes over a swarm that was created with plain `docker`, and does not erase it by accident. */
import { expect, onTestFinished, test } from 'vitest';

import { Session } from './session.ts';
import { skipReason } from './stage.ts';

test.skipIf(skipReason !== null)('removing the managers of a foreign swarm requires --dissolve', async () => {
  const [owner, user] = [new Session('owner'), new Session('site')];
  onTestFinished(async () => {
    await owner.tried('cluster rm --yes --force owner');
    await Promise.allSettled([owner.close(), user.close()]);
  });
  await owner.belt('cluster new --driver docker owner');
  await owner.belt('create --image debian-13-docker 1gb host');
  const address = (await owner.belt('ip host')).trim();
  await owner.on(
    'host',
    `systemctl start docker && docker swarm init --advertise-addr ${address} && echo x | docker secret create password -`,
  );
  await user.belt('cluster new --driver generic site');
  await user.belt(`cluster update generic.hosts=${address}`);
  await owner.on(
    'host',
    `echo "${(await user.shell('cat .belt/site/ssh_key.pub')).stdout.trim()}" >>/root/.ssh/authorized_keys`,
  );
  await user.belt('create any mg0');
  await user.belt('swarm init mg0');

  for (const command of ['cluster rm site', 'cluster rm site --force', 'rm mg0 --force'])
    expect(await user.tried(`${command} --yes`)).toMatchObject({
      code: 5,
      stderr: expect.stringMatching(/password.*--dissolve/s),
    });
  expect(await owner.on('host', 'docker secret ls')).toContain('password');
  await user.belt('cluster rm site --yes --dissolve');
  expect(await owner.on('host', 'docker info')).toContain('Swarm: inactive');
});
