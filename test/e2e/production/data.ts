/** Data of every kind goes through deployments, the death and return of its node, and restores. */
import { copyFileSync } from 'node:fs';
import { expect, test } from 'vitest';

import { sh } from '../stage.ts';
import { eventually } from './cluster.ts';
import { expectDryRuns } from './dry-runs.ts';

const IMAGE = 'belt-e2e-ledger';
const DOCKERFILE = `FROM scratch
COPY busybox /bin/sh
COPY busybox /bin/busybox
VOLUME /data
CMD ["sh", "-c", "trap 'exit 0' TERM; [ -z $BROKEN ] || exit 1; busybox sleep 99999 & wait"]`;
const DEPLOY = 'deploy -c ledger/compose.yaml --healthy-for 1s';
const SERVICES = ['db', 'files', 'implicit'];

export function data(cluster) {
  let home;
  let other;

  function compose({ environment = {}, constraint = 'node.labels.tier==ledger' } = {}) {
    const common = { image: IMAGE, environment, network_mode: 'host' };
    const on = (one) => ({ deploy: { placement: { constraints: [one] } } });
    const services = {
      db: { ...common, ...on(constraint), build: '.', volumes: ['rows:/data'] },
      files: { ...common, volumes: ['/srv/ledger:/data'] },
      implicit: { ...common, ...on('node.role==manager') },
    };
    cluster.write('ledger/compose.yaml', { name: 'ledger', services, volumes: { rows: {} } });
  }
  const inTask = async (service, script) => {
    const [node] = await eventually(`${service} runs`, async () =>
      /^\S+(?= Running)/m.exec(
        await cluster.inside(
          'mg0',
          `docker service ps ledger_${service} -f desired-state=running --format '{{.Node}} {{.CurrentState}}'`,
        ),
      ),
    );
    return cluster.inside(node, `docker exec $(docker ps -qf name=ledger_${service}) sh -c '${script}'`);
  };
  const append = (service, row) => inTask(service, `echo -n ${row} >>/data/rows`);
  const rows = (service) => inTask(service, 'busybox cat /data/rows');
  const copies = async () =>
    (await cluster.json('volume ls'))
      .filter(({ name }) => name.startsWith('ledger_rows'))
      .map(({ name, node, copy }) => `${name} ${node} ${copy}`)
      .sort();

  test('a named volume, a bind mount and the anonymous volume of a running task survive deployments', async () => {
    await cluster.apply();
    const workers = await cluster.workers();
    await cluster.belt(`swarm label ${workers} tier=ledger`);
    await cluster.inside('mg0', 'mkdir -p /srv/ledger');
    cluster.write('ledger/Dockerfile', DOCKERFILE);
    copyFileSync('/bin/busybox', cluster.file('ledger/busybox'));
    compose();
    const { pins } = await cluster.json(DEPLOY);
    home = pins.find(({ volume }) => volume === 'ledger_rows').node;
    other = workers.find((name) => name !== home);
    expect(pins).toContainEqual({ volume: '/srv/ledger', node: 'mg0' });
    // The service now runs as Docker alone would have deployed it.
    await cluster.inside('mg0', 'docker service update -q --update-monitor 1s --mount-rm /data ledger_implicit');
    for (const service of SERVICES) await append(service, 'a');
    compose({ environment: { BROKEN: '1' } });
    expect(await cluster.tried(DEPLOY)).toMatchObject({ code: 1, stderr: expect.stringContaining('Rolled back') });
    for (const service of SERVICES) await append(service, 'b');
    compose({ environment: { RELEASE: '2' } });
    await cluster.belt(DEPLOY);
    for (const service of SERVICES) expect([service, await rows(service)]).toEqual([service, 'ab']);
    expect((await cluster.json(DEPLOY)).changes.filter(({ change }) => change !== 'unchanged')).toEqual([]);
  });

  test('a constraint that would leave the data behind is refused', async () => {
    compose({ environment: { RELEASE: '2' }, constraint: `node.hostname==${other}` });
    expect(await cluster.tried(DEPLOY)).toMatchObject({
      code: 5,
      stderr: expect.stringContaining(`belt volume move ledger_rows ${other}`),
    });
  });

  test('a dead node leads to the backup, and its copy is set aside when it returns', async () => {
    await cluster.belt('backup create');
    await append('db', 'x');
    cluster.expectOutage();
    await cluster.belt(`kill ${home}`);
    const restore = `backup restore --volume ledger_rows --node ${other}`;
    await eventually('status names the backup and belt recover', async () =>
      (await cluster.read('swarm status')).warnings.some(
        (text) => text.includes('Last backup') && text.endsWith('belt recover'),
      ),
    );
    await cluster.belt(restore);
    await append('db', 'c');
    await cluster.belt(`start ${home}`);
    await eventually(`${home} is ready`, async () =>
      (await cluster.inside('mg0', `docker node inspect -f '{{.Status.State}}' ${home}`)).includes('ready'),
    );
    await cluster.stableAgent(home);
    const { data } = await cluster.json('backup create');
    expect(data.filter(({ name }) => name === 'ledger_rows')).toMatchObject([{ node: other }]);
  });

  test('each overwrite keeps the data that it replaces', async () => {
    for (const row of ['d', 'e']) {
      await append('db', row);
      await cluster.belt('backup restore --volume ledger_rows --overwrite --yes');
    }
    expect(await rows('db')).toBe('abc');
    expect(await copies()).toEqual([
      `ledger_rows ${other} current`,
      `ledger_rows.replaced ${other} superseded`,
      `ledger_rows.replaced-2 ${other} superseded`,
      `ledger_rows.superseded ${home} superseded`,
    ]);
    const kept = (node, name) => cluster.inside(node, `cat /var/lib/docker/volumes/ledger_rows.${name}/_data/rows`);
    expect([await kept(home, 'superseded'), await kept(other, 'replaced'), await kept(other, 'replaced-2')]).toEqual([
      'abx',
      'abcd',
      'abce',
    ]);
    expect(await cluster.tried(`rm ${home} --yes`)).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('superseded'),
    });
  });

  test('commands leave journal entries, and their dry runs change nothing', async () => {
    const actions = (await cluster.read('swarm journal -n 100')).map(({ action, state }) => `${action} ${state}`);
    expect(actions).toEqual(
      expect.arrayContaining(['stack deploy done', 'stack deploy failed', 'belt kill done', 'backup done']),
    );
    await expectDryRuns(cluster, { node: home, stack: 'ledger', volume: 'ledger_rows' });
  });

  test('data that was removed on purpose is not started empty without consent', async () => {
    await cluster.belt('stack rm ledger --yes');
    await cluster.inside('mg0', 'rm -r /srv/ledger');
    await cluster.purge('ledger');
    expect(await cluster.tried(`${DEPLOY} --dry-run`)).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('belt backup restore --volume ledger_rows'),
    });
    expect((await cluster.tried(`${DEPLOY} --dry-run --allow-data-loss`)).stderr).toContain('mkdir -p /srv/ledger');
    await cluster.inside('mg0', 'mkdir /srv/ledger');
    await cluster.belt(`${DEPLOY} --dry-run --allow-data-loss`);
    await cluster.inside('mg0', 'rmdir /srv/ledger');
    await sh('docker', ['image', 'rm', '-f', IMAGE]);
  });
}
