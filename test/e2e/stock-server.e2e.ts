/** The life of a site on a rented server, behind NAT and ufw, up to its restore on another one. */
import { appendFileSync, mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { nightlyTest } from '../nightly.ts';
import { StockSite } from '../vm/stock/site.ts';
import { send, underLoad } from './site-server.ts';
import { skipReason, until } from './stage.ts';

const STORE = 's3://backups/shop';
const ROWS = Array.from({ length: 100 }, (_, at) => `${at + 1}\n`).join('');

describe.skipIf(skipReason !== null)('a stock server', () => {
  const site = new StockSite();
  /** The number of the server that has the site. */
  let at = 0;

  const target = (page) => ({ ...site.rig.tls('shop', site.servers.addressOf(at)), path: `/cgi-bin/${page}` });
  const awaitRows = () =>
    until('the site serves its rows', 300_000, async () => (await send(target('rows'))).answer === ROWS);

  beforeAll(async () => {
    await site.open();
    await Promise.all([site.servers.start(0), site.startInternet()]);
    await site.rig.knot.point('shop', site.servers.addressOf(0));
  });
  beforeEach(({ onTestFailed }) => onTestFailed(() => site.printLogs(at)));
  afterAll(() => site.close());

  test('is adopted through a tunnel, with its private address', async () => {
    const addresses = site.servers.network.addressesOf(0);
    const logins = await site.loginsDuring(0, () => site.run(`belt swarm adopt admin@${addresses.public} --yes`));

    // One with the operator's key, and one with the cluster's.
    expect(logins).toHaveLength(2);
    expect(JSON.parse(await site.run('belt ls --json'))).toMatchObject([
      { name: 'vps0', publicIpv4: addresses.public, privateIpv4: addresses.private },
    ]);
    expect(await site.servers.run(0, 'docker info --format {{.Swarm.NodeAddr}}')).toBe(addresses.private);
  });

  test('still has the containerd image store, uutils and sudo-rs after its adoption', async () => {
    const software = await site.servers.run(0, 'docker version; docker info; timeout --version; sudo --version');
    console.log(software);

    expect(Number(/Server Version: (\d+)/.exec(software)[1])).toBeGreaterThanOrEqual(28);
    for (const name of ['io.containerd.snapshotter', 'uutils', 'sudo-rs']) expect(software).toContain(name);
  });

  test('serves a Compose project at its domain, and reaches the database through a virtual IP', async () => {
    appendFileSync(path.join(site.folder, 'belt.cluster.yml'), `proxy: ${JSON.stringify(site.rig.settings)}\n`);
    const deploy = async () =>
      expect(await site.run('belt deploy --yes --healthy-for 1s --timeout 14m')).toContain('https://shop.example.test');
    expect(await site.loginsDuring(0, deploy)).toHaveLength(1);

    // A deployment only warns if the certificate is late.
    await until('the site answers', 300_000, async () => (await send(target('version'))).answer === '1\n');
    expect(await send(target('add?100'))).toEqual({ status: 200, answer: 'added\n' });
    expect(await send(target('rows'))).toEqual({ status: 200, answer: ROWS });
    const mode = await site.servers.run(0, 'docker service inspect --format {{.Spec.EndpointSpec.Mode}} shop_db');
    expect(mode).toBe('vip');
  });

  test('takes a scheduled backup by itself', async () => {
    await site.run(`belt backup schedule --every 1h --to ${STORE} --yes`);
    expect(await site.s3.keys()).toContainEqual(expect.stringMatching(/\.age$/));
  });

  nightlyTest('fails no request during an update', async () => {
    const update = () => site.run('VERSION=2 belt deploy --yes --healthy-for 1s --timeout 14m');
    const results = await underLoad([target('version')], update, { pauseMs: 200 });

    expect(results.filter(({ status }) => status !== 200)).toEqual([]);
    expect(new Set(results.map(({ answer }) => answer))).toEqual(new Set(['1\n', '2\n']));
  });

  nightlyTest('rotates the SSH key that its tunnel uses', async () => {
    const publicKey = () => readFileSync(path.join(site.folder, '.belt/default/ssh_key.pub'), 'utf8').split(' ')[1];
    const previous = publicKey();
    await site.run('belt ssh-key rotate --yes');

    const authorized = await site.servers.run(0, 'cat /home/admin/.ssh/authorized_keys');
    expect(authorized).toContain(publicKey());
    expect(authorized).not.toContain(previous);
  });

  nightlyTest('is back after a reboot', async () => {
    await site.servers.reboot(0);

    await awaitRows();
    const status = () => site.tried('belt controller status --json');
    await until('the controller is active', 180_000, async () => JSON.parse((await status()).stdout).active === 'vps0');
  });

  nightlyTest('is lost, and another server serves every row at the same URL', async () => {
    const orders = site.rig.pebble.orders();
    await site.servers.destroy(0);
    at = 1;
    await site.servers.start(1);

    const elsewhere = path.join(site.operator.home, 'elsewhere');
    mkdirSync(elsewhere);
    const key = path.join(site.folder, '.belt/default/backup.key');
    const address = site.servers.addressOf(1);
    await site.run(
      `belt backup restore --from ${STORE} --identity ${key} --onto admin@${address} --allow-data-loss --yes`,
      elsewhere,
    );
    await site.rig.knot.point('shop', address);

    await awaitRows();
    expect(site.rig.pebble.orders()).toBe(orders);
  });
});
