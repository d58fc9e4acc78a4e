/** A service keeps its registry login through deployments and rollbacks from a computer that has none. */
import { afterAll, beforeAll, expect, test } from 'vitest';

import { BELT } from '../../program.ts';
import { buildSmall, must, QUICK, SERVER } from '../applications/kit.ts';
import { AUTHS, REGISTRY, relayRegistry, startRegistry } from '../private-registry.ts';
import { eventually } from '../production/cluster.ts';

const WEB = `${REGISTRY}/team/web:1`;
const OTHER = `${REGISTRY}/other/web:1`;
const DEPLOY = 'deploy --healthy-for 0';

export function logins(cluster) {
  let servers = [];
  const belt = (command, variables) => cluster.shell(`cd private && ${variables} "${BELT}" ${command}`);
  const write = (image, EDITION) => {
    const deploy = { ...QUICK, mode: 'global' };
    cluster.write('private/compose.yaml', {
      services: { web: { ...SERVER, image, environment: { EDITION }, deploy } },
    });
  };

  beforeAll(async () => {
    servers = startRegistry(cluster);
    await relayRegistry(cluster, 'mg0');
    cluster.write('client/config.json', { auths: AUTHS });
    for (const image of [WEB, OTHER]) {
      await buildSmall(cluster, image, image);
      await must(cluster, `docker --config client push ${image}; docker image rm ${image}`);
    }
    write(WEB, 'first');
    expect(await belt(DEPLOY, 'DOCKER_CONFIG=../client')).toMatchObject({ code: 0 });
  });

  afterAll(async () => {
    for (const server of servers) server.kill();
    await cluster.belt('stack rm private --yes');
  });

  test.each(['operator', 'token'])('without a login, the %s deploys and rolls back', async (who) => {
    const variables =
      who === 'token' ? `BELT_TOKEN=${(await cluster.json('stack token ci --stack private')).token}` : '';
    write(WEB, who);
    expect(await belt(DEPLOY, variables)).toMatchObject({ code: 0 });
    expect(await belt('stack rollback private --healthy-for 0 --yes', variables)).toMatchObject({ code: 0 });

    // The stored login would be accepted for this repository too, so the failure shows that it was not sent.
    write(OTHER, who);
    expect(await belt(DEPLOY, variables)).toMatchObject({ code: 1, stderr: expect.stringMatching(/rolled back/i) });
  });

  test('a node that joins afterwards pulls the image', async () => {
    await cluster.belt('create 1gb late --driver docker --image debian-13-docker --region a');
    await cluster.belt('bootstrap late');
    await relayRegistry(cluster, 'late');
    await expect(cluster.inside('late', `docker pull ${WEB}`)).rejects.toThrow('no basic auth credentials');

    await cluster.belt('swarm join mg0 late');
    const script = 'docker exec $(docker ps -qf name=private_web) cat /www/index.html';
    expect(await eventually('the task runs', () => cluster.inside('late', script).catch(() => ''))).toBe(WEB);
    await cluster.belt('swarm remove late --destroy --yes');
  });
}
