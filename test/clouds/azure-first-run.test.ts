/** The command line on a new Azure subscription, with a managed identity, and on a cluster of an earlier version. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { openCluster } from '../../src/state/cluster.ts';
import { MFA_CLAIMS, newSubscription, USER_TOKEN } from '../fakes/azure/account.ts';
import { startAzure } from '../fakes/azure/service.ts';
import { azureLine } from './cloud-lines.ts';

async function start(options = {}, config = '') {
  const fake = await startAzure(options);
  const cli = azureLine(fake, config);
  onTestFinished(() => (cli.remove(), fake.close()));
  const machines = () => fake.subscription.list(null, 'Microsoft.Compute/virtualMachines');
  return {
    fake,
    line: cli,
    machines,
    belt: (command: string) => cli.belt(...command.split(' ')),
    placed: () =>
      machines().map(({ name, body }) => `${name} ${body.location} ${body.properties.hardwareProfile.vmSize}`),
  };
}

function withoutPrincipal({ env }) {
  for (const name of ['AZURE_TENANT_ID', 'AZURE_CLIENT_ID', 'AZURE_CLIENT_SECRET']) delete env[name];
}

test('a new subscription gets machines with the defaults, and a command for a closed region or a small quota', async () => {
  const { belt, placed } = await start({ ...newSubscription(), coreQuota: 4 });
  expect((await belt('create 512mb web1 --region westeurope')).stderr).toContain('--region swedencentral');
  expect(await belt('create 512mb web2')).toMatchObject({ exit: 0 });
  expect(placed()).toEqual(['web2 swedencentral Standard_B2ats_v2']);
  expect((await belt('create 512mb db[1:3]')).stderr).toMatch(
    /az quota update --resource-name cores --scope \S+\/locations\/swedencentral --limit-object value=\d+/,
  );
}, 90_000);

test('the first create on a new subscription picks a size that has quota and boots the default image', async () => {
  const familyQuota = new Map(['standardBSFamily', 'standardBasv2Family'].map((family) => [family, 0]));
  const { fake, belt, placed } = await start({ ...newSubscription(), familyQuota });
  fake.subscription.sizes = fake.subscription.sizes.concat(
    { name: 'Standard_A1_v2', memoryMb: 2048, vcpus: 1, family: 'standardAv2Family', isGeneration1: true },
    { name: 'Standard_B2als_v7', memoryMb: 2048, vcpus: 2, family: 'standardBasv7Family' },
  );
  await belt('create 512mb web1 --dry-run');
  expect(fake.subscription.registrations.size, 'registrations by a dry run').toBe(0);

  expect(await belt('create 512mb web1')).toMatchObject({ exit: 0 });
  expect(placed()).toEqual(['web1 swedencentral Standard_B2als_v7']);
}, 90_000);

test("an error has Azure's own message, also for a list and from its details", async () => {
  const { fake, belt } = await start();
  const error = { code: 'Denied', message: 'See the details.', details: [{ message: 'A policy forbids it.' }] };
  const headers = { 'content-type': 'application/json' };
  for (const on of ['LIST skus', 'PUT resourceGroups', 'PUT virtualMachines']) {
    fake.faults.add({ kind: 'answer', status: 400, headers, body: JSON.stringify({ error }), on, times: 9 });
    expect((await belt('create 1gb web1')).stderr, on).toContain('Denied: See the details. A policy forbids it.');
    fake.faults.clear();
  }
}, 90_000);

test('the printed command moves a cluster out of a closed region', async () => {
  const { belt, placed } = await start(newSubscription(), '  region: westeurope\n');
  const [, fix] = /belt (cluster update \S+)/.exec((await belt('create 1gb web1')).stderr) ?? [];
  expect(await belt(fix)).toMatchObject({ exit: 0 });
  expect(await belt('create 1gb web1')).toMatchObject({ exit: 0 });
  expect(placed()).toEqual(['web1 swedencentral Standard_B2ats_v2']);
}, 90_000);

test('belt apply points at the regions of a group if Azure has closed one', async () => {
  const { belt, line } = await start(newSubscription());
  const group = 'mg: { role: manager, topology: 1/1, size: 1gb, regions: [westeurope] }';
  writeFileSync(path.join(line.folder, 'belt.cluster.yml'), `groups:\n  ${group}\n`);
  expect((await belt('apply --yes')).stderr).toMatch(/groups.mg.regions .* swedencentral/);
}, 90_000);

test('a role that may not register providers gets the command that does', async () => {
  const { fake, belt } = await start(newSubscription());
  fake.settings.role = ['*/read', '*/write'];
  expect((await belt('create 1gb web1')).stderr).toContain('az provider register --wait --namespace Microsoft.Compute');
}, 60_000);

test('a login without MFA gets the az login command', async () => {
  const { line: cli, belt } = await start(newSubscription());
  withoutPrincipal(cli);
  const token = JSON.stringify({ accessToken: USER_TOKEN, expires_on: Math.floor(Date.now() / 1000) + 3600 });
  writeFileSync(path.join(cli.folder, 'az'), `#!/bin/sh\necho '${token}'\n`, { mode: 0o755 });
  cli.env.PATH = `${cli.folder}:${cli.env.PATH}`;
  expect((await belt('create 1gb web1')).stderr).toContain(
    `az login --claims-challenge ${MFA_CLAIMS} --scope https://`,
  );
}, 60_000);

test('the identity endpoint is contacted only with managed_identity, and never through a proxy', async () => {
  const { fake, line: cli, belt } = await start();
  const requests = [];
  let hasIdentity = true;
  const endpoint = createServer(({ url, headers }, response) => {
    if (!hasIdentity) return void response.writeHead(400).end('{"error":"invalid_request"}');
    requests.push([new URL(url, 'http://identity').searchParams.get('client_id'), headers.metadata]);
    const expires_on = String(Math.floor(Date.now() / 1000) + 3600);
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify({ access_token: fake.settings.token, expires_on, resource: fake.url }));
  });
  let proxied = 0;
  const proxy = createServer().on('connection', (socket) => ((proxied += 1), socket.destroy()));
  for (const server of [endpoint, proxy]) {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
  }
  withoutPrincipal(cli);
  writeFileSync(path.join(cli.folder, 'az'), "#!/bin/sh\necho 'Please run az login' >&2\nexit 1\n", { mode: 0o755 });
  Object.assign(cli.env, {
    PATH: `${cli.folder}:${cli.env.PATH}`,
    AZURE_POD_IDENTITY_AUTHORITY_HOST: `http://127.0.0.1:${endpoint.address().port}`,
    HTTP_PROXY: `http://127.0.0.1:${proxy.address().port}`,
  });
  expect([(await belt('sizes')).exit, requests]).toEqual([2, []]);
  Object.assign(cli.env, { BELT_AZURE_MANAGED_IDENTITY: 'true', AZURE_CLIENT_ID: 'keeper' });
  expect(await belt('create 1gb web1')).toMatchObject({ exit: 0 });
  expect([requests[0], proxied]).toEqual([['keeper', 'true'], 0]);
  hasIdentity = false;
  expect((await belt('sizes')).stderr).toContain('Failed to log in to Azure with the managed identity');
}, 60_000);

test('a cluster from before the new defaults keeps its region and sizes, and its plan replaces nothing', async () => {
  const { line: cli, belt, machines, placed } = await start();
  // What an earlier version left: machines in its default region, without the tag that records the default.
  expect(await belt('create 1gb mg1 web1 --region westeurope')).toMatchObject({ exit: 0 });
  for (const { body } of machines()) delete body.tags['belt.default-region'];
  const open = openCluster(
    { folder: path.join(cli.folder, '.belt'), projectFile: null },
    'default',
    'test',
    Date.now(),
  );
  await open.store.change((state) => {
    for (const { tags } of Object.values(state.machines)) delete tags['belt.default-region'];
  });
  open.close();

  const groups = 'mg: { role: manager, topology: 1/1, size: 1gb }, web: { count: 1, size: 1gb }';
  writeFileSync(path.join(cli.folder, 'belt.cluster.yml'), `groups: { ${groups} }\n`);
  const { steps, waits } = JSON.parse((await belt('plan --json')).stdout);
  expect([steps.map((step) => step.do), waits]).toEqual([['init', 'join'], []]);
  expect(await belt('create 1gb web2')).toMatchObject({ exit: 0 });
  expect(placed().sort()).toEqual(['mg1', 'web1', 'web2'].map((name) => `${name} westeurope Standard_B1s`));
}, 90_000);
