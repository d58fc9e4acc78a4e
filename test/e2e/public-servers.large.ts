/** Each way to start or grow a swarm on servers with only public addresses keeps its traffic and its ports private. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { PublicSite } from './public-servers/site.ts';
import { sh, skipReason, until } from './stage.ts';

const BLOCK_MESH = 'INPUT -p udp --dport 51820 -j DROP';

function withSite(title, servers, define) {
  describe.skipIf(skipReason !== null)(title, () => {
    const site = new PublicSite([...servers, 'stranger'], `public-${title.split(/\W/)[0]}`);
    beforeAll(() => site.open());
    afterAll(() => site.close());
    define(site, site.user);
  });
}

withSite('apply:', ['a', 'b', 'c'], (site, user) => {
  test('refuses a closed mesh port before the swarm exists, and then uses the mesh', async () => {
    site.declare(['a', 'b']);
    await site.on('a', `iptables -I ${BLOCK_MESH}`);
    const refused = await user.tried('apply --yes');
    expect(refused).toMatchObject({ code: 5, stderr: expect.stringMatching(/51820\/udp.* on a\b/) });
    expect(await site.on('a', 'docker info -f {{.Swarm.LocalNodeState}}')).toBe('inactive');

    await site.on('a', `iptables -D ${BLOCK_MESH}`);
    await user.belt('apply --yes');
    await site.startService('a');
    await site.expectPrivate(['a', 'b']);
    expect(await site.networkProblems()).toEqual([]);
  });

  test('stays private when it grows, shrinks and reboots', async () => {
    site.declare(['a', 'b', 'c']);
    await user.belt('apply --yes');
    await site.expectPrivate(['c', 'a', 'b']);

    site.declare(['a', 'c']);
    await user.belt('apply --yes');
    await site.reboot('c');
    await site.expectPrivate(['c', 'a']);
    await site.expectClosed('b', ['a', 'c']);
  });
});

withSite('without the mesh:', ['a', 'b', 'c'], (site, user) => {
  const settings = { network: 'private' };

  test("admits only the nodes, and leaves the owner's rules alone", async () => {
    await site.on('a', 'iptables -A INPUT -p tcp --dport 5432 -j DROP');
    const before = await site.on('a', 'iptables -S INPUT');
    site.declare(['a', 'b'], settings);
    await user.belt('apply --yes');
    await site.startService('a');

    expect(await site.showsPayload(['a', 'b'])).toBe(true);
    await site.expectClosed('stranger', ['a', 'b']);
    await site.expectPublished('a');
    expect(await site.on('a', 'iptables -S INPUT')).toBe(before);
    expect(await site.networkProblems()).toEqual([]);
  });

  test('follows a new node, a reboot and a removal', async () => {
    await user.belt(`swarm add --yes ${site.login('c')}`);
    await site.expectConnected(['a', 'b', 'c']);

    site.declare(['a', 'c'], settings);
    await user.belt('apply --yes');
    await site.reboot('c');
    await site.expectConnected(['a', 'c']);
    await site.expectClosed('b', ['a', 'c']);
    await site.expectOpen('stranger', 'b');
    await user.belt('plan --detailed-exitcode');
  });

  test('member_addresses admits another host, until it leaves the list', async () => {
    site.declare(['a', 'c'], { ...settings, member_addresses: [site.addresses.stranger] });
    expect(await user.belt('apply --yes')).toContain('admit only the current nodes');
    await site.expectOpen('stranger', 'c');

    site.declare(['a', 'c'], { ...settings, member_addresses: [] });
    await user.belt('apply --yes');
    await site.expectClosed('stranger', ['c']);

    await user.belt(`cluster update member_addresses=${site.addresses.stranger}`);
    await site.expectOpen('stranger', 'c');
    await user.belt('cluster update member_addresses=');
    await site.expectClosed('stranger', ['c']);
  });

  test('a setting that the running swarm cannot take stays a difference', async () => {
    const fixed = { engine: 'docker-ce', default_address_pool: ['10.99.0.0/16'], data_path_port: 4789 };
    site.declare(['a', 'c'], { ...settings, ...fixed });
    expect(await user.tried('apply --yes')).toMatchObject({ code: 5 });

    site.declare(['a', 'c'], { ...settings, engine: fixed.engine });
    expect(await user.tried('apply --yes')).toMatchObject({ code: 3 });
    expect((await site.json('plan')).waits.map(({ next }) => next)).toEqual([
      expect.stringContaining('swarm upgrade --engine'),
    ]);

    site.declare(['a', 'c'], { ...settings, ...fixed, engine: 'docker', default_address_pool: ['10.0.0.0/8'] });
    await user.belt('apply --yes');
    await user.belt('plan --detailed-exitcode');
  });

  test('doctor finds flushed rules, and its command restores them', async () => {
    await site.on('c', 'iptables -t mangle -F');
    expect(await site.networkProblems()).toMatchObject([{ problem: 'exposed-ports', level: 'critical' }]);
    await user.belt('network secure');
    await site.expectClosed('stranger', ['c']);
  });

  test('a detach leaves the rules, and the printed steps change them', async () => {
    const detached = await user.tried('cluster detach --yes');
    expect(detached).toMatchObject({ code: 0, stderr: expect.stringContaining('/etc/belt-firewall/members') });
    await site.expectClosed('b', ['a', 'c']);

    await site.on('a', `echo ${site.addresses.b} >>/etc/belt-firewall/members; sh /etc/belt-firewall/apply.sh`);
    await site.expectOpen('b', 'a');
    await site.onAll('[ ! -e /etc/belt-firewall ] || sh /etc/belt-firewall/apply.sh remove');
    await site.expectOpen('stranger', 'a');
  });

  test('an exposed swarm keeps running after its adoption, and one command repairs it', async () => {
    await user.shell('rm belt.cluster.yml');
    const adopted = await user.tried(`swarm adopt --yes ${site.login('a')}`);
    expect(adopted).toMatchObject({ code: 0, stderr: expect.stringContaining('belt network secure') });
    await user.belt('apply --yes');
    await site.expectOpen('stranger', 'a');

    const critical = { level: 'critical', next: 'belt network secure' };
    expect(await site.networkProblems()).toMatchObject([critical, critical]);
    await user.belt('network secure --yes');
    await site.expectPrivate(['a', 'c']);
    expect(await site.networkProblems()).toEqual([]);
    await site.destroy(['a', 'c']);
  });
});

withSite('drift:', ['a', 'b'], (site, user) => {
  const declare = (config) => site.declare(['a', 'b'], { network: 'private', engine_config: config });

  test('apply restores flushed rules, and takes back a key of engine_config', async () => {
    declare({ labels: ['zone=x'], debug: true });
    await user.belt('apply --yes');
    await site.on('b', 'iptables -t mangle -F; iptables -t mangle -X');
    expect(await user.tried('plan --detailed-exitcode')).toMatchObject({ code: 6 });
    expect(await site.on('b', 'docker info -f {{.Labels}}')).toBe('[zone=x]');

    declare({ debug: true });
    await user.belt('apply --yes');
    await site.expectClosed('stranger', ['b']);
    expect(await site.on('b', 'docker info -f {{.Labels}}')).toBe('[]');
    await user.belt('plan --detailed-exitcode');
  });

  test('a server that leaves is shut out, and differs if it returns without a key of engine_config', async () => {
    declare({ debug: true, 'log-opts': { 'max-size': '50m' } });
    expect(await user.tried('apply --yes')).toMatchObject({ code: 3 });
    await user.belt('bootstrap --restart-engine a b');
    await user.belt('apply --yes');

    await user.belt('swarm leave b --yes');
    await site.expectClosed('b', ['a']);
    await user.belt('network apply');

    expect(await user.tried('apply --yes')).toMatchObject({ code: 3, stderr: expect.stringContaining('log-opts') });
    expect(await user.tried('plan --detailed-exitcode')).toMatchObject({ code: 6 });
  });
});

withSite('leaving the mesh:', ['a', 'b'], (site, user) => {
  test("refuses to leave the mesh while a server's firewall blocks Docker's ports", async () => {
    site.declare(['a', 'b']);
    await user.belt('apply --yes');
    await site.on('b', 'iptables -I INPUT -i eth0 -p tcp -m multiport --dports 2377,7946 -j DROP');

    const refused = await user.tried('network migrate private --yes --allow-quorum-loss');
    expect(refused).toMatchObject({ code: 5, stderr: expect.stringMatching(/a cannot reach b .*2377\/tcp, 7946/) });
    expect(refused.stderr).not.toContain('b cannot reach a');
    expect((await site.json('swarm status')).network).toMatchObject({ kind: 'mesh', phase: 'used' });
  });
});

withSite('one server grows:', ['a', 'b'], (site, user) => {
  async function startOnOneServer() {
    await user.belt(`swarm adopt --yes ${site.login('a')}`);
    await site.startService('a');
    await site.expectClosed('stranger', ['a']);
    await site.expectPublished('a');
  }

  test('add checks the port before it restarts a task', async () => {
    await startOnOneServer();
    const container = await site.on('a', 'docker ps -q');
    await site.on('b', `iptables -I ${BLOCK_MESH}`);
    const refused = await user.tried(`swarm add --yes ${site.login('b')}`);
    expect(refused).toMatchObject({ code: 5, stderr: expect.stringMatching(/51820\/udp.* on b\b/) });
    expect(await site.on('a', 'docker ps -q')).toBe(container);

    await site.on('b', `if grep -q adopt /root/.ssh/authorized_keys; then exit 1; fi; iptables -D ${BLOCK_MESH}`);
    await user.belt(`swarm add --yes ${site.login('b')}`);
    await site.expectPrivate(['a', 'b']);
    await user.belt('plan --detailed-exitcode');
    await site.destroy(['a', 'b']);
  });

  test('join asks first', async () => {
    site.declare(['a']);
    await user.belt('apply --yes');
    await site.startService('a');
    await site.expectPublished('a');
    const hosts = ['a', 'b'].map((name) => ({ name, address: site.addresses[name] }));
    await user.belt(`cluster update 'generic.hosts=${JSON.stringify(hosts)}'`);
    await user.shell(
      `docker exec -i ${site.provider.container('b')} sh -c 'cat >>/root/.ssh/authorized_keys' <.belt/default/ssh_key.pub`,
    );
    await user.belt('create any b');

    expect(await user.tried('swarm join a b')).toMatchObject({ code: 5, stderr: expect.stringContaining('8080/tcp') });
    await user.belt('swarm join a b --yes');
    await site.expectPrivate(['a', 'b']);
    await site.destroy(['a', 'b']);
  });

  test('an invitation moves the swarm before a machine calls', async () => {
    await startOnOneServer();
    await site.on('b', 'command -v curl || { apt-get update -qq; apt-get install -yqq --no-install-recommends curl; }');
    const { command } = JSON.parse(await user.belt('swarm invite --yes --json'));
    const joined = await sh('docker', ['exec', site.provider.container('b'), 'sh', '-c', command], {
      timeoutMs: 600_000,
    });
    expect(joined.code, joined.stderr).toBe(0);
    await site.expectPrivate(['a', 'b']);
  });
});

withSite('onto:', ['a', 'b', 'c', 'd'], (site, user) => {
  test('a swarm without the mesh returns inside one', async () => {
    await site.on('a', `docker swarm init --advertise-addr ${site.addresses.a}`);
    await site.on(
      'b',
      `docker swarm join --token ${await site.on('a', 'docker swarm join-token -q worker')} ${site.addresses.a}`,
    );
    await site.startService('a');
    await user.belt(`swarm adopt --yes ${site.login('a')}`);
    await user.belt(`backup create --to ${site.file('safe')} --yes`);
    await sh('docker', ['kill', site.provider.container('a'), site.provider.container('b')]);

    const onto = `--onto ${site.login('c')} ${site.login('d')}`;
    await user.belt(`backup restore latest --from ${site.file('safe')} --allow-data-loss --yes ${onto}`);
    await site.expectPrivate(['c', 'd']);

    await site.reboot('c');
    await until('the manager answers', 120_000, async () => (await site.kind()) === 'mesh');
    await site.expectPrivate(['c', 'd']);
    expect(await site.networkProblems()).toEqual([]);
  });
});
