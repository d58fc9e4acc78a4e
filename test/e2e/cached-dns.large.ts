/** Domains on a stock server, behind a resolver that remembers a missing name for an hour. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import path from 'node:path';

import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { NSUPDATE, ZONE } from '../domains/knot.ts';
import { StockSite } from '../vm/stock/site.ts';
import { skipReason, until } from './stage.ts';

const DEPLOY = 'belt deploy --yes --healthy-for 1s';

/** The server has no nsupdate, so its DNS script hands the arguments to this computer. */
async function relayDns(knot, host, cwd) {
  const env = { PATH: process.env.PATH, ...knot.access.env };
  const server = createServer((socket) =>
    socket.once('data', (line) => socket.end(execFileSync(NSUPDATE, String(line).trim().split('|'), { env, cwd }))),
  );
  await once(server.listen(0, host), 'listening');
  return {
    script: `#!/bin/bash\nexec 3<>/dev/tcp/${host}/${server.address().port} && IFS='|' && echo "$*" >&3 && cat <&3\n`,
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

describe.skipIf(skipReason !== null)('a stock server behind a caching resolver', () => {
  const site = new StockSite();
  let address;

  function declare(labels, more = {}) {
    const web = {
      build: 'web',
      environment: { VERSION: '1' },
      labels: { 'belt.domain.probe': '/cgi-bin/version', ...labels },
      ...more,
    };
    writeFileSync(path.join(site.folder, 'compose.yaml'), JSON.stringify({ name: 'shop', services: { web } }));
  }
  const page = (name) => site.rig.fetch(name, address, '/cgi-bin/version');

  async function expectTrustedWithinAMinute(name) {
    const recordAt = Date.now();
    expect(await until(`${name} has a trusted certificate`, 60_000, () => page(name))).toBe('1\n');
    console.log(`${name}: trusted ${Math.round((Date.now() - recordAt) / 1000)} s after its record`);
    expect(await site.rig.cache.addresses(name)).toEqual([address]);
  }

  beforeAll(async () => {
    await site.open();
    await Promise.all([site.servers.start(0), site.startInternet({ isCached: true })]);
    address = site.servers.addressOf(0);
    await site.run(`belt swarm adopt admin@${address} --yes`);
    appendFileSync(path.join(site.folder, 'belt.cluster.yml'), `proxy: ${JSON.stringify(site.rig.settings)}\n`);
  });
  beforeEach(({ onTestFailed }) => onTestFailed(() => site.printLogs(0)));
  afterAll(() => site.close());

  test('a record that is created by hand after the deployment', async () => {
    declare({ 'belt.domain': `shop.${ZONE}:8080` });
    expect(await site.tried(`${DEPLOY} --timeout 14m`)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining(`shop.${ZONE} A ${address}`),
    });
    const status = () => site.tried('belt swarm status');
    await until('the controller has checked the name', 120_000, async () =>
      JSON.stringify(await status()).includes('does not resolve'),
    );
    expect([site.rig.cache.wasAsked('shop'), site.rig.pebble.orders()]).toEqual([false, 0]);

    await site.rig.knot.point('shop', address);
    await expectTrustedWithinAMinute('shop');
  });

  test('a record that belt writes, for a name and its redirect', async () => {
    await using relay = await relayDns(site.rig.knot, site.servers.network.operator, site.operator.home);
    writeFileSync(path.join(site.folder, 'dns.sh'), relay.script, { mode: 0o755 });
    await site.run(`belt dns enable --provider command --zone ${ZONE} --command dns.sh --yes`);

    declare({ 'belt.domain': `new.${ZONE}:8080`, 'belt.domain.redirect': `www.${ZONE}` });
    const deployed = site.tried(DEPLOY);
    await until('belt has written the record', 300_000, async () => (await site.rig.knot.addresses('new')).length > 0);
    await expectTrustedWithinAMinute('new');

    const { code, stderr } = await deployed;
    expect([code, stderr]).toEqual([0, expect.not.stringContaining('Create the DNS record')]);
    expect(JSON.parse(await site.run('belt domain ls --json'))).toMatchObject([
      { status: 'healthy', check: expect.stringContaining('/cgi-bin/version got status 200 from the service') },
      { status: 'healthy', check: expect.stringContaining('301 from the proxy') },
    ]);
    await site.run('belt dns disable --yes');
  });

  test('one name is renewed early', async () => {
    const orders = site.rig.pebble.orders();
    const { expiresAt } = JSON.parse(await site.run(`belt domain renew new.${ZONE} --json`));
    expect(site.rig.pebble.orders()).toBe(orders + 1);
    expect(JSON.parse(await site.run('belt domain ls --json'))[0]).toMatchObject({ status: 'healthy', expiresAt });
  });

  test('an update of the proxy that loses a route is rolled back, and a good one stays', async () => {
    await site.rig.updateImage('TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_MIDDLEWARES=missing@file');
    expect(await site.tried('belt proxy update')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('stopped answering on vps0'),
    });
    await until('the former proxy answers', 60_000, async () => (await page('new')) === '1\n');

    await site.rig.updateImage('BUILD=2');
    const { previous, image } = JSON.parse(await site.run('belt proxy update --json'));
    expect(image).not.toBe(previous);
    expect(await page('new')).toBe('1\n');
  });

  test("a server that ends the probe's connections stays deployed, because its image has a health check", async () => {
    const dockerfile = path.join(site.folder, 'db/Dockerfile');
    appendFileSync(dockerfile, 'HEALTHCHECK --interval=2s CMD true\n');
    const command = ['nc', '-ll', '-p', '8080', '-e', 'sh', '-c', 'read line'];
    declare({ 'belt.domain': `quiet.${ZONE}:8080` }, { build: 'db', command, stop_grace_period: '1s' });
    expect(await site.tried(`${DEPLOY} quiet`)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('502 from the proxy'),
    });
  });

  test('a server that listens on $HOSTNAME is told the address and the remedy', async () => {
    // The host name resolves to either address. The stack's network is newer than the proxy's, so its subnet is higher.
    const own = '$$(ip -o -4 address | grep -o "inet 10[.][0-9.]*" | cut -c6- | sort | tail -1)';
    const command = ['sh', '-c', `httpd -f -p ${own}:8080 -h /www`];
    declare({ 'belt.domain': `app.${ZONE}:8080` }, { command, stop_grace_period: '1s' });
    const { code, stderr } = await site.tried(`${DEPLOY} app`);
    expect([code, stderr]).toEqual([
      1,
      expect.stringMatching(/listens only on [\d.]+, but the proxy .*HOSTNAME=0\.0\.0\.0/),
    ]);
  });
});
