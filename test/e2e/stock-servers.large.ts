/** Stock servers behind NAT and ufw: a cluster that 0.5.0 adopted, and one that grows. */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { releasedProgram } from '../release/released-agent.ts';
import { StockSite } from '../vm/stock/site.ts';
import { skipReason } from './stage.ts';

const BELT_PORTS = ['2376/tcp', '2378/tcp'];

describe.skipIf(skipReason !== null)('a server behind NAT that 0.5.0 adopted', () => {
  const site = new StockSite();

  beforeAll(async () => {
    await site.open();
    await site.servers.start(0);
    // That release requires a direct connection, and logs in too often for `limit ssh`.
    const { network } = site.servers;
    await network.admit(BELT_PORTS, network.operator);
    await site.servers.run(0, `ufw prepend allow from ${network.operator}`);

    const released = await releasedProgram(site.operator.home, '73b2d3bc');
    await site.run(`${released} swarm adopt admin@${site.servers.addressOf(0)} --yes`);
    await site.run(`${released} controller install --no-heal --yes`);
  });
  afterAll(() => site.close());

  test('gets its private address and an active controller from an upgrade', async () => {
    expect((await site.tried('belt controller status')).code).toBe(5);
    await site.run('belt swarm upgrade --agent vps0 --yes --allow-quorum-loss');

    const { private: own } = site.servers.network.addressesOf(0);
    expect(JSON.parse(await site.run('belt ls --json'))).toMatchObject([{ privateIpv4: own }]);
    expect(await site.servers.run(0, 'cat /etc/belt/agent.json')).toContain(own);
    expect(JSON.parse((await site.tried('belt controller status --json')).stdout).active).toBe('vps0');
    expect(await site.run('belt plan')).toContain('matches the cluster file');
  });
});

describe.skipIf(skipReason !== null)('stock servers in one private network', () => {
  const site = new StockSite();

  const login = (at) => `admin@${site.servers.addressOf(at)}`;
  const nodes = async () => JSON.parse(await site.run('belt swarm nodes --json')).map(({ name }) => name);
  /** Runs the command that belt has printed. OpenSSH ignores $HOME, so it is given the key. */
  const follow = (output) => {
    const options = `-F none -i ${site.operator.keyFile} -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null`;
    return site.run(/belt exec .*/.exec(output)[0].replace('&& ssh ', `&& ssh ${options} `));
  };

  beforeAll(async () => {
    await site.open();
    await Promise.all([0, 1, 2].map((at) => site.servers.start(at)));
  });
  afterAll(() => site.close());

  test("a new swarm closes Docker's ports, also if ufw opens them", async () => {
    await site.servers.run(0, 'ufw allow 7946');
    const { code, stderr } = await site.tried(`belt swarm adopt ${login(0)} --yes`);
    expect(code).toBe(0);
    expect(stderr).not.toContain('may be open');
    await site.servers.run(0, 'ufw reload && sh /etc/belt-firewall/apply.sh check');
  });

  test('swarm add names the closed ports before it changes anything, and its rules open them', async () => {
    const { code, stderr } = await site.tried(`belt swarm add ${login(1)} --yes`);
    expect(code).not.toBe(0);
    expect(stderr).toMatch(/vps1 cannot reach vps0 at 172\.31\.\S+ on 2378\/tcp.*4789\/udp/s);
    await site.servers.run(1, '[ ! -e /opt/belt ] && [ "$(wc -l </home/admin/.ssh/authorized_keys)" = 1 ]');

    await follow(stderr);
    await site.run(`belt swarm add ${login(1)} --yes`);
    expect(await nodes()).toEqual(['vps0', 'vps1']);
  });

  test('a token reaches both nodes through a login on the manager', async () => {
    const { token } = JSON.parse(await site.run('belt stack token ci --stack shop --json'));
    const checkout = path.join(site.operator.home, 'checkout');
    mkdirSync(checkout);
    writeFileSync(
      path.join(checkout, 'Dockerfile'),
      'FROM scratch\nCOPY busybox /\nCMD ["/busybox", "sh", "-c", "echo hello; /busybox sleep 1d"]\n',
    );
    const services = { app: { build: '.', init: true, deploy: { mode: 'global' } } };
    writeFileSync(path.join(checkout, 'compose.yaml'), JSON.stringify({ name: 'shop', services }));
    await site.run(
      `cp /bin/busybox . && ssh-keyscan -t ed25519 ${site.servers.addressOf(0)} >~/.ssh/known_hosts`,
      checkout,
    );

    const asToken = (user) => `BELT_TOKEN=${token} BELT_SSH_PROXY=${user}@${site.servers.addressOf(0)} belt`;
    await site.run(`${asToken('admin')} deploy --yes --healthy-for 1s`, checkout);
    expect((await site.run(`${asToken('admin')} service logs`, checkout)).match(/hello/g)).toHaveLength(2);
    expect((await site.tried(`${asToken('nobody')} stack ls`, checkout)).stderr).toContain('SSH tunnel');
  });

  test('an invitation names the closed ports, and then joins a server', async () => {
    const invited = await site.tried('belt swarm invite --yes --json');
    expect(invited.stderr).toContain('2372/tcp');
    await site.servers.run(0, 'ufw allow 2372/tcp && ufw delete allow 2378/tcp');
    const join = () =>
      site.servers.run(2, `su admin -c '${JSON.parse(invited.stdout).command.replaceAll("'", `'\\''`)}'`, {
        timeoutMs: 800_000,
      });
    await expect(join()).rejects.toThrow(/cannot reach vps0 at \S+ on 2378\/tcp.*4789\/udp/);

    for (const at of [0, 1, 2])
      await site.servers.run(at, `ufw prepend allow from ${site.servers.network.privateRange}`);
    expect(await join()).toContain('Joined the swarm');
    expect(await nodes()).toHaveLength(3);
  });

  test('commands in quick succession wait for `limit ssh`', async () => {
    const results = await Promise.all(
      Array.from({ length: 7 }, (_, at) => site.tried(`sleep ${at}; belt exec vps0 -- true`)),
    );
    expect(results.map(({ code }) => code)).toEqual(Array(7).fill(0));
    expect(results.map(({ stderr }) => stderr).join()).toContain('ufw limit');
  });
});
