/** Own servers behind their firewalls: belt changes nothing there, and each command that it prints works. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { FIREWALLS } from './host-firewalls.ts';
import { PublicSite } from './public-servers/site.ts';
import { skipReason } from './stage.ts';

const SLOW = { timeout: 15 * 60_000 };
const OVERLAY_PORTS = '7946/tcp, 7946/udp, 4789/udp';

function withSite(title, define) {
  describe.skipIf(skipReason !== null)(title, () => {
    const site = new PublicSite(['a', 'b'], `own-${title.split(/\W/)[0]}`);
    beforeAll(() => site.open(), SLOW.timeout);
    afterAll(() => site.close(), SLOW.timeout);

    /** Runs a command that must fail, and returns its error and the command that it suggests. */
    const failing = async (command) => {
      const { code, stderr } = await site.user.tried(command);
      console.log(`$ belt ${command}  # exit ${code}\n${stderr}`);
      expect(code, stderr).not.toBe(0);
      return { stderr, next: /^next: (.*)$/m.exec(stderr)?.[1] };
    };
    const follow = async (command) => {
      const { code, stderr } = await site.user.shell(command.replaceAll(/(^|&& )belt /g, `$1${site.user.program} `));
      expect(code, stderr).toBe(0);
    };
    define(site, { failing, follow });
  });
}

withSite('mesh:', (site, { failing, follow }) => {
  test("a join fails for as long as a manager's firewall drops the overlay traffic", SLOW, async () => {
    site.declare(['a']);
    await site.user.belt('apply --yes');
    for (const match of ['tcp --dport 7946', 'udp --dport 7946', 'udp --dport 4789'])
      await site.on('a', `iptables -A INPUT ! -i lo -p ${match} -j DROP`);

    site.declare(['a', 'b']);
    expect((await failing('apply --yes')).stderr).toContain(`b cannot reach a on ${OVERLAY_PORTS}`);
    expect(await site.on('a', 'docker node inspect -f {{.Spec.Availability}} $(docker node ls -qf role=worker)')).toBe(
      'drain',
    );
    expect((await site.user.tried('network --check')).stdout).toMatch(/7946\/tcp.*7946\/udp.*4789\/udp/s);

    await follow((await failing('apply --yes')).next);
    await site.user.belt('apply --yes');
    await site.startService('a');
    await site.expectConnected(['a', 'b']);
  });
});

withSite('ufw:', (site, { failing, follow }) => {
  test('a join names the firewall that admits the port of the mesh, but not its traffic', SLOW, async () => {
    const rules = ['22/tcp', '2376/tcp', '2378/tcp', '51820/udp'].map((port) => `ufw allow ${port}`).join('; ');
    await site.on('a', `apt-get update -qq; apt-get install -qqy ufw >/dev/null; ${rules}; ufw --force enable`);

    site.declare(['a', 'b']);
    const { stderr, next } = await failing('apply --yes');
    expect(stderr).toContain(`b cannot reach a on ${OVERLAY_PORTS}`);

    await follow(next);
    await site.user.belt('apply --yes');
    await site.startService('a');
    await site.expectConnected(['a', 'b']);
  });
});

withSite('nftables:', (site, { failing, follow }) => {
  const settings = { network: 'private' };
  const reload = () => site.on('a', 'systemctl reload nftables; systemctl restart docker');

  test("the printed command opens the agent's port, also after a reload", SLOW, async () => {
    await site.on('a', `${FIREWALLS.nftables.setUp}; sed -i '/chain forward/d' /etc/nftables.conf`);
    await reload();
    const before = await site.on('a', FIREWALLS.nftables.ownRules);
    site.declare(['a'], settings);

    const { stderr, next } = await failing('apply --yes');
    expect(stderr).toContain('The firewall of a (nftables) blocks 2378/tcp');
    expect(await site.on('a', FIREWALLS.nftables.ownRules)).toBe(before);
    const check = await site.user.tried('network --check');
    expect(check).toMatchObject({ code: 3, stdout: expect.stringContaining('Nothing was tested') });
    expect(check.stderr).toContain('insert rule inet filter input tcp dport 2378 accept');

    await follow(next);
    await reload();
    await site.user.belt('apply --yes');
  });

  test("belt's rules for Docker's ports survive a reload", SLOW, async () => {
    await site.on('a', 'systemctl reload nftables; sh /etc/belt-firewall/apply.sh check');
    await site.on('a', 'systemctl restart docker');
  });

  test("the printed command opens Docker's ports to a second server", SLOW, async () => {
    site.declare(['a', 'b'], settings);
    const { stderr } = await failing('apply --yes');
    await follow(/\(next: (.*); Open 2377/.exec(stderr)[1]);
    await site.user.belt('apply --yes');
    await site.startService('a');
    await site.expectConnected(['a', 'b']);
  });
});
