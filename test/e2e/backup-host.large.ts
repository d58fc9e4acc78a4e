/** Scheduled backups on one existing host, without a cluster file. */
import { expect, onTestFinished, test } from 'vitest';

import { HandMadeSwarm } from './hand-made-swarm.ts';
import { startMinio } from './minio.ts';
import { skipReason, until } from './stage.ts';

test.skipIf(skipReason !== null)(
  'the schedule follows an SSH key rotation, and a cold backup restores',
  { timeout: 1_200_000 },
  async () => {
    const swarm = new HandMadeSwarm(['solo']);
    onTestFinished(() => swarm.close(), 300_000);
    const { user } = swarm;
    const json = async (command) => JSON.parse(await user.belt(`${command} --json`));
    await swarm.createHosts();
    const s3 = await startMinio(
      `${user.folder}/minio`,
      /via (\S+)/.exec(await swarm.on('solo', 'ip route show default'))[1],
    );
    onTestFinished(s3.stop);
    Object.assign(user.env, s3.env);
    await user.belt(`swarm adopt root@${swarm.addresses.solo} --yes`);
    await user.shell('rm belt.cluster.yml');
    const file = '/var/lib/docker/volumes/notes/_data/text';
    await swarm.on('solo', `docker volume create notes; echo first >${file}`);
    await user.belt('backup schedule --every 1h --to s3://backups/solo --yes');
    const { length } = await json('backup ls');
    await user.belt('ssh-key rotate --yes');
    await until('the schedule has run', 300_000, async () => (await json('backup ls')).length > length);
    expect((await json('backup ls'))[0]).toMatchObject({ status: 'complete', data: [{ name: 'notes' }] });
    await swarm.on('solo', `echo second >${file}`);
    const backups = await json('backup ls');
    const unconfirmed = await user.tried('backup create --cold --json');
    expect(unconfirmed).toMatchObject({ code: 5, stderr: expect.stringContaining('--yes') });
    expect(await json('backup ls')).toHaveLength(backups.length);
    await user.belt('backup create --cold --yes');
    await swarm.on('solo', `echo third >${file}`);
    await user.belt('backup restore --volume notes --overwrite --yes');
    expect(await swarm.on('solo', `cat ${file}`)).toBe('second');
  },
);
