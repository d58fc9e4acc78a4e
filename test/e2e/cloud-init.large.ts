/** The shapes of cloud-config that tutorials and projects use, on Debian's cloud-init behind a cloud's firewall. */
import { connect } from 'node:net';
import { describe, expect, test } from 'vitest';

import { cloudConfig, runMainJob, withFirstBootSite } from '../lab/first-boot.ts';
import { serve } from '../lab/namespaces.ts';
import { relaySocket, relayTo } from '../lab/relay.ts';
import { skipReason, until } from './stage.ts';

const FILES = [
  { file: 'tutorial', sshUser: 'admin1', image: 'plain' },
  { file: 'own-docker', sshUser: 'deploy', image: 'plain', more: 'engine_config: { mtu: 1400 }' },
  { file: 'ufw', image: 'plain' },
  { file: 'upgrade' },
  { file: 'delayed-reboot', sshUser: 'core' },
  { file: 'strict-sshd', sshUser: 'audit' },
  { file: 'own-keys', sshUser: 'ops', cloud: 'ec2' },
  { file: 'image-user', cloud: 'ec2', owner: 'admin' },
];

const REFUSED = [
  { file: 'other-port', says: /write_files: Port moves sshd.*\n.*runcmd: ufw is enabled without a rule for SSH/ },
  { file: 'password-sudo', sshUser: 'ops', says: /users: ops cannot use sudo without a password/ },
  { file: 'manual', says: /disables SSH login for root, which belt logs in as\. Set ssh_user: ops/ },
];

const FAILING = `#cloud-config
runcmd:
  - mount /dev/no-such-disk /mnt
power_state: { mode: reboot }
`;

/** The controller on the manager reaches the cloud's fake through a relay. */
async function withController(site, action) {
  const { session } = site;
  const port = Number(new URL(session.setup.env.DIGITALOCEAN_API_URL).port);
  const relay = relayTo(() => connect(port, '127.0.0.1')).listen(relaySocket(port));
  const namespace = session.lab.namespaceOf((await site.host('mg0')).name);
  const stopRelay = await serve(namespace, './relay.ts', '127.0.0.1', port);
  try {
    await session.belt('controller install --yes --every 5s');
    await action();
  } finally {
    console.log((await site.console('mg0', 'journalctl -u belt-controller -n 40 -o cat')).stdout);
    stopRelay();
    relay.close();
  }
}

describe.skipIf(skipReason !== null)('machines that boot with a cloud-config', { timeout: 1_500_000 }, () => {
  test.for(FILES)('become nodes with $file', (sample) => withFirstBootSite(sample, (site) => runMainJob(site, sample)));

  test('are not ordered with a file that belt cannot follow', () =>
    withFirstBootSite({}, async (site) => {
      for (const { file, sshUser, says } of REFUSED) {
        site.declare(cloudConfig(file), { sshUser });
        expect(await site.session.tryBelt('apply --yes')).toMatchObject({
          code: 2,
          stderr: expect.stringMatching(says),
        });
      }
      site.declare(cloudConfig('ufw').replace('22/tcp', 'from, 203.0.113.9'));
      expect((await site.session.tryBelt('apply --yes')).stderr).toContain('from no address in allow_from');
      expect(site.session.lab.hosts()).toEqual([]);
    }));

  test('are replaced by the controller', () =>
    withFirstBootSite({}, async (site) => {
      await runMainJob(site, { file: 'manual', sshUser: 'ops' });

      await withController(site, async () => {
        site.session.setup.destroy('web1');
        await until('another worker is ready', 600_000, async () => {
          const workers = site.session.lab.hosts().filter(({ hostname }) => hostname.startsWith('web'));
          const nodes = await site.dockerNodes();
          return workers.length === 1 && nodes.length === 2 && nodes.every((node) => node.endsWith('Ready Active'));
        });
      });
      const [worker] = (await site.dockerNodes())[1].split(' ');
      await site.expectPageFrom(worker);
    }));

  test('do not join after a failed command until they are accepted, although a reboot has cleared its status', () =>
    withFirstBootSite({}, async (site) => {
      const { session } = site;
      site.declare('#cloud-config\n', { workers: 0 });
      await session.belt('apply --yes');

      site.declare(FAILING);
      for (const _ of ['first run', 'rerun']) {
        const { code, stderr } = await session.tryBelt('apply --yes');
        expect(code).not.toBe(0);
        expect(stderr).toMatch(/cloud-init failed on web1: runcmd failed: .*no-such-disk/);
      }
      expect(await site.dockerNodes()).toEqual(['mg0 Ready Active']);
      expect((await session.tryBelt('swarm status --json')).stdout).toContain('join/web1');
      expect((await session.tryBelt('doctor --json')).stdout).toContain('cloud-init/web1');

      await session.belt('bootstrap --accept-cloud-init web1');
      await session.belt('apply --yes');
      expect(await site.dockerNodes()).toEqual(['mg0 Ready Active', 'web1 Ready Active']);
      expect((await session.tryBelt('doctor --json')).stdout).not.toContain('cloud-init/');
    }));

  test('join drained in a recovery after a failed command', () =>
    withFirstBootSite({ cloud: 'ec2' }, async (site) => {
      const { session } = site;
      site.declare('#cloud-config\n', { workers: 0 });
      await session.belt('apply --yes');
      await session.belt('backup create --to safe');

      site.write('cloud-init.yaml', FAILING);
      session.setup.destroy('mg0');
      await session.lab.settled();
      const { code, stderr } = await session.tryBelt('recover --from safe --allow-data-loss --yes');
      expect(code).toBe(3);
      expect(await site.dockerNodes()).toEqual(['mg0 Ready Drain']);

      const [, next] = /^next: (.*)$/m.exec(stderr);
      await session.runShell(next.replaceAll(/(^|&& )belt /g, `$1'${session.program}' `));
      expect(await site.dockerNodes()).toEqual(['mg0 Ready Active']);
    }));

  test('do not get the operator banned by a file that closes the login out of sight', () =>
    withFirstBootSite({}, async (site) => {
      const hidden = Buffer.from('echo PermitRootLogin no >/etc/ssh/sshd_config.d/00.conf; systemctl restart ssh');
      const text = cloudConfig('manual')
        .replace(/ {6}(PermitRootLogin|AllowUsers) .*\n/g, '')
        .replace(/power_state.*/, `  - echo ${hidden.toString('base64')} | base64 -d | sh`);
      site.declare(text, { workers: 0 });

      for (let run = 0; run < 3; run += 1)
        expect((await site.session.tryBelt('apply --yes')).stderr).toMatch(/rejected the SSH key.*cloud_init/s);
      expect((await site.console('mg0', 'fail2ban-client get sshd banned')).stdout).toBe('[]\n');
    }));

  test('get their own host key again after a rebuild in the console', () =>
    withFirstBootSite({}, async (site) => {
      const { session } = site;
      site.declare(cloudConfig('own-keys'), { sshUser: 'ops' });
      await session.belt('apply --yes');

      const { name, publicIpv4, boot } = await site.host('web1');
      await session.lab.rebuild(name);
      await session.belt('bootstrap --accept-new-host-key web1');

      const shown = (await session.shell(`ssh-keyscan -t ed25519 ${publicIpv4}`)).stdout.match(/AAAA\S+/)[0];
      expect(boot.userData).toMatch(/ed25519_public: .*AAAA/);
      expect(boot.userData).not.toContain(shown);
      await session.belt('exec web1 -- true');
    }));
});
