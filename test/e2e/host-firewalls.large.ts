/** Machines that belt has created become nodes behind each kind of host firewall, and stay nodes. */
import { afterAll, describe, expect, test } from 'vitest';

import { expectServing, FIREWALLS, inside, loadWebImage, START_WEB } from './host-firewalls.ts';
import { Session } from './session.ts';
import { sh, skipReason, until } from './stage.ts';

const SLOW = { timeout: 15 * 60_000 };
/** An address outside the cluster's network. */
const STRANGER = '192.0.2.9';

describe.skipIf(skipReason !== null).each([
  ['private', ['nftables', 'ufw', 'firewalld']],
  ['mesh', ['iptables', 'firewalld']],
  ['migrated', ['ufw', 'nftables']],
])('%s network:', (network, names) => {
  const session = new Session(`walls-${network}`);
  const [manager, ...workers] = names;
  const addresses = {};
  const ownRules = {};
  const readOwnRules = (name) => inside(session, name, FIREWALLS[name].ownRules);
  afterAll(() => session.close(), 3 * 60_000);

  /** The TCP ports of `name` that accept a connection from the stranger, whose address another machine borrows. */
  async function openToStranger(name, ports) {
    const other = names.find((one) => one !== name);
    const pid = (await sh('docker', ['inspect', '-f', '{{.State.Pid}}', session.container(other)])).stdout.trim();
    await inside(session, name, `ip route replace ${STRANGER} via ${addresses[other]}`);
    await inside(session, other, `ip address replace ${STRANGER}/32 dev eth0`);

    const open = [];
    for (const port of ports) {
      const options = JSON.stringify({ host: addresses[name], port, localAddress: STRANGER });
      const connect = `net.connect(${options}, () => process.exit(0)); setTimeout(() => process.exit(1), 3000)`;
      if ((await sh('nsenter', ['-t', pid, '-n', process.execPath, '-e', connect])).code === 0) open.push(port);
    }
    await inside(session, other, `ip address delete ${STRANGER}/32 dev eth0`);
    return open;
  }

  test('the machines join, and their containers reach each other', SLOW, async () => {
    const kind = network === 'mesh' ? 'mesh' : 'private';
    await session.belt(`cluster new --driver docker --define network=${kind} ${session.cluster}`);
    await session.belt(`create --image debian-13-docker 1gb ${names.join(' ')}`);
    for (const { name, privateIpv4 } of JSON.parse(await session.belt('ls --json'))) addresses[name] = privateIpv4;
    for (const name of names) {
      await until(`${name} has booted`, 180_000, () => inside(session, name, 'systemctl start docker ssh; echo up'));
      // The firewall admits no packages afterwards, and is set up after Docker has created its rules.
      if (network !== 'private')
        await inside(
          session,
          name,
          'apt-get update -qq; apt-get install -qqy --no-install-recommends wireguard-tools wireguard-go nftables >/dev/null',
        );
      await inside(session, name, FIREWALLS[name].setUp);
      ownRules[name] = await readOwnRules(name);
    }

    await session.belt(`swarm init ${manager}`);
    await session.belt(`swarm join ${manager} ${workers.join()}`);
    if (network === 'migrated') await session.belt('network migrate mesh --yes --allow-quorum-loss');

    await loadWebImage(session, names);
    await inside(session, manager, START_WEB);
    await expectServing(session, addresses);
    expect(await session.belt('network --check')).toContain(': 0 blocked');
  });

  test("a stranger reaches the agent, but not Docker's ports", SLOW, async () => {
    for (const name of names) expect(await openToStranger(name, [2377, 2378, 7946]), name).toEqual([2378]);
  });

  test('a reload and a reboot keep the ports open', SLOW, async () => {
    for (const name of names)
      for (const reload of FIREWALLS[name].reloads) {
        await inside(session, name, reload);
        await expectServing(session, addresses);
      }
    expect(await session.belt('network --check')).toContain(': 0 blocked');

    for (const name of names.toReversed()) {
      await sh('docker', ['restart', '-t', '20', session.container(name)]);
      await until(`${name} has booted`, 120_000, () => inside(session, name, 'systemctl is-active docker belt-agent'));
    }
    await expectServing(session, addresses);
    expect(await session.belt('network --check')).toContain(': 0 blocked');
  });

  test("the owner's rules are unchanged, and another bootstrap has nothing to do", SLOW, async () => {
    for (const name of names) expect(await readOwnRules(name), name).toBe(ownRules[name]);
    expect(await session.belt(`bootstrap --dry-run ${names.join(' ')}`)).toContain('nothing to do');
  });

  if (manager !== 'iptables') return;

  test('a recovery joins a worker drained while its overlay traffic is blocked', SLOW, async () => {
    const [worker] = workers;
    const availability = () => inside(session, manager, `docker node inspect -f {{.Spec.Availability}} ${worker}`);
    await inside(session, manager, 'iptables -I INPUT -p udp --dport 4789 -j DROP');
    await sh('docker', ['rm', '-fv', session.container(worker)]);
    await until(`${worker} is down`, 120_000, async () =>
      (await session.nodes()).some(({ name, status }) => name === worker && status === 'down'),
    );

    const { code, stderr } = await session.tried('recover --yes');
    console.log(stderr);
    expect(code).toBe(3);
    expect(stderr).toContain(`${worker} cannot reach ${manager} on 4789/udp`);
    expect(stderr).toContain(`next: belt swarm activate ${worker}`);
    expect(await availability()).toBe('drain');

    await session.belt(/\(next: belt (.*); Open /.exec(stderr)[1]);
    await loadWebImage(session, [worker]);
    await session.belt('recover --yes');
    await expectServing(session, addresses);
  });
});
