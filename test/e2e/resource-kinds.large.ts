/** The conformance test of the resource kinds: every kind in the table, through the life of one cluster. */
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';

import { KINDS } from '../../src/operations/resources/kinds.ts';
import { DESTINATION, SAMPLES } from './kind-samples.ts';
import { WEB } from './production/application.ts';
import { eventually, ProductionCluster } from './production/cluster.ts';
import { Session } from './session.ts';
import { writeWebContext } from './stack-images.ts';
import { skipReason } from './stage.ts';

const FILE = 'belt.cluster.yml';
const IMAGE = 'belt-test-kinds-web';
const BASE = {
  driver: 'docker',
  image: 'debian-13-docker',
  groups: {
    managers: { role: 'manager', topology: '1/1', regions: ['a'], size: '2gb', names: 'mg[0:9]' },
    workers: { count: 1, regions: ['a'], size: '1gb', names: 'node[1:9]', heal: { breaker: '100%' } },
  },
};

class KindsCluster extends ProductionCluster {
  eventually = eventually;
  received = [];
  webhook = createServer(async (request, response) => {
    this.received.push(await text(request));
    response.end();
  });

  async withToken(command) {
    const pipeline = new Session(this.cluster, mkdtempSync(path.join(tmpdir(), 'belt-pipeline-')));
    pipeline.env['BELT_TOKEN'] = this.token;
    return pipeline.tried(command).finally(() => rmSync(pipeline.folder, { recursive: true }));
  }
}

describe.skipIf(skipReason !== null)('resource kinds', { timeout: 1_200_000 }, () => {
  const cluster = new KindsCluster();
  const samples = KINDS.map(({ name }) => SAMPLES[name]);
  const declare = (...parts) =>
    cluster.write(FILE, stringify(Object.assign({ cluster: cluster.cluster }, BASE, ...parts)));

  async function expectAllToWork() {
    await Promise.all(samples.map(({ works }) => works(cluster)));
    expect(await cluster.json('plan')).toMatchObject({ steps: [], configuration: [], resources: [] });
  }

  async function restoreWithoutFolder() {
    for (const name of ['.belt', FILE]) rmSync(cluster.file(name), { recursive: true });
    for (const { beforeRestore } of samples) beforeRestore?.(cluster);
    await cluster.belt(`backup restore latest --from ${DESTINATION} --identity backup.key --create --yes`);
    for (const { afterRestore } of samples) await afterRestore?.(cluster);
  }

  beforeEach(({ onTestFailed }) => onTestFailed(() => cluster.printDiagnostics()));
  beforeAll(async () => {
    declare();
    await cluster.belt(`cluster new --driver docker ${cluster.cluster}`);
    await cluster.belt('cluster update docker.share_socket=true');
    cluster.prefix = cluster.container('').slice(0, -1);
    await cluster.belt('apply --yes');
    await cluster.open();
    for (const sample of samples) await sample.open?.(cluster);
    await once(cluster.webhook.listen(0, cluster.gateway), 'listening');
  });
  afterAll(async () => {
    cluster.webhook.close();
    for (const sample of samples) await sample.close?.(cluster);
    // belt cannot remove a detached cluster.
    const filter = `-qf name=${cluster.prefix}`;
    await cluster.shell(`docker rm -fv $(docker ps -a ${filter}); docker network rm $(docker network ls ${filter})`);
    await cluster.shell(`docker image rm -f ${IMAGE}`);
    await cluster.close();
  });

  test('apply creates every resource', async () => {
    const ports = [{ target: 80, published: 8080, mode: 'host' }];
    const web = { ...WEB, image: IMAGE, ports, deploy: { mode: 'global', endpoint_mode: 'dnsrr' } };
    writeWebContext(cluster.file('app/web'), 'kinds');
    cluster.write('app/compose.yaml', { name: 'app', services: { web } });
    await cluster.belt('deploy -c app/compose.yaml --build --healthy-for 1s');

    declare(...samples.map(({ file }) => file));
    cluster.env['BELT_NOTIFY_WEBHOOK'] = `http://${cluster.gateway}:${cluster.webhook.address().port}/hook`;
    await cluster.belt('controller install --yes --every 8s');
    await cluster.belt('apply --yes');
    delete cluster.env['BELT_NOTIFY_WEBHOOK'];
    for (const { create } of samples) await create?.(cluster);
    await expectAllToWork();
  });

  test('a second apply changes nothing, and asks nothing', async () => {
    expect(await cluster.belt('apply')).toContain('matches the cluster file');
  });

  test('they work after a node is healed', async () => {
    const lost = (await cluster.nodes()).find(({ role }) => role === 'worker');
    await cluster.destroy(lost.name);
    await eventually('the worker is replaced', async () => {
      const nodes = await cluster.inside('mg0', "docker node ls --format '{{.ID}} {{.Status}}'");
      return !nodes.includes(lost.dockerId) && nodes.match(/Ready/g).length === 2;
    });
    await expectAllToWork();
  });

  test('they work after a CA rotation', async () => {
    await cluster.belt('certs rotate --yes');
    for (const { afterRotation } of samples) await afterRotation?.(cluster);
    await expectAllToWork();
  });

  test('a restore after a total loss brings them back, and describes them in a cluster file', async () => {
    copyFileSync(cluster.file(`.belt/${cluster.cluster}/backup.key`), cluster.file('backup.key'));
    await cluster.destroy('mg0', ...(await cluster.workers()));
    await restoreWithoutFolder();

    const described = parse(readFileSync(cluster.file(FILE), 'utf8'));
    for (const { name, schema } of KINDS.filter((kind) => kind.schema !== null))
      expect(described).toMatchObject({ [schema.section]: SAMPLES[name].file[schema.section] });
    await expectAllToWork();
  });

  test('detach reports what ends, and the backups still restore', async () => {
    const containers = ['mg0', ...(await cluster.workers())].map((name) => cluster.container(name));
    const { code, stderr } = await cluster.tried(`cluster detach --yes ${cluster.cluster}`);
    expect(code, stderr).toBe(0);
    for (const { name } of KINDS.filter(({ detach }) => detach !== null))
      expect(stderr).toContain(SAMPLES[name].detached);

    await cluster.shell(`docker rm -fv ${containers.join(' ')}`);
    await restoreWithoutFolder();
  });

  // This comes last, because the store's address belongs to the cluster's network.
  test('cluster rm leaves nothing', async () => {
    await cluster.belt(`cluster rm --yes --allow-data-loss --disks remove ${cluster.cluster}`);
    for (const { name } of KINDS.filter(({ removal }) => removal !== null))
      expect(await SAMPLES[name].remains(cluster)).toBe('');
  });
});
