/**
 * A swarm on a mesh loses every machine and the operator's folder. A backup and its key restore everything from an
 * empty folder, with the same node addresses.
 */
import { copyFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { Session } from './session.ts';
import { skipReason, until } from './stage.ts';

const MINUTES = 60_000;

describe.skipIf(skipReason !== null)('a swarm and its folder', { timeout: 15 * MINUTES }, () => {
  const before = new Session('lost');
  const after = new Session('lost');
  afterAll(async () => {
    await after.close();
    await before.close();
  }, 4 * MINUTES);

  /** Node addresses by host name. */
  const addresses = async (session: Session): Promise<string[]> => {
    const ids = (await session.docker('mg0', 'node ls -q')).trim().split('\n').join(' ');
    const lines = await session.docker(
      'mg0',
      `node inspect --format '{{.Description.Hostname}} {{.Status.Addr}} {{with .ManagerStatus}}{{.Addr}}{{end}}' ${ids}`,
    );
    return lines.trim().split('\n').sort();
  };
  const loadImage = async (session: Session): Promise<void> => {
    await session.shell(
      'mkdir -p i/bin && cp /bin/busybox i/bin/ && for a in sleep cat; do ln -sf busybox i/bin/$a; done; tar -C i -cf image.tar .',
    );
    expect((await session.tried('--host node1 docker import - idle < image.tar')).code).toBe(0);
  };
  /** Returns the secret as a task of the service reads it. */
  const secret = (session: Session): Promise<string> =>
    until('a task with the secret', 4 * MINUTES, async () => {
      const { code, stdout } = await session.tried(
        "exec node1 -- sh -c 'docker exec $(docker ps -q --filter label=com.docker.swarm.service.name=web | head -1) cat /run/secrets/token'",
      );
      return code === 0 && stdout !== '' && stdout;
    });
  let originalAddresses: string[] = [];

  test('are created with a service that has a secret', async () => {
    await before.belt('cluster new --driver docker lost');
    await before.belt('cluster update network=mesh');
    await before.belt("create 1gb 'mg[0:2]' --region a,b,c");
    await before.belt('create 512mb node1 --region a');
    await before.belt("swarm form 3/3 'mg[0:2]'");
    await before.belt('swarm join mg0 node1');
    await before.shown('mg0', 3, 4);
    await loadImage(before);
    expect((await before.tried('--host mg0 docker secret create token -', 'open sesame\n')).code).toBe(0);
    await before.belt(
      '--host mg0 docker service create --detach --no-resolve-image --name web --constraint node.role==worker --endpoint-mode dnsrr --secret token idle sleep 100000',
    );
    expect(await secret(before)).toBe('open sesame\n');
    originalAddresses = await addresses(before);
    await before.belt(`backup create --to ${path.join(after.folder, 'safe')}`);
    copyFileSync(path.join(before.folder, '.belt/lost/backup.key'), path.join(after.folder, 'my.key'));
  });

  test('are restored from an empty folder', async () => {
    await before.belt("rm --yes --force 'mg[0:2]' node1");
    const restore = 'backup restore --yes --from safe --identity my.key --create --timeout 1s';
    // The service's image is in no registry, so only that service is not back yet.
    expect(await after.timed('restore', () => after.tried(restore))).toMatchObject({
      code: 3,
      stderr: expect.stringContaining('Service web runs 0 of 1 tasks'),
    });
    await after.shown('mg0', 3, 4);
    await loadImage(after);
    expect(await secret(after)).toBe('open sesame\n');
    expect(await addresses(after)).toEqual(originalAddresses);
    console.log(originalAddresses.join('\n'), await after.belt('swarm status'));
  });
});
