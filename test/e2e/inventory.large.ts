/** An Ansible inventory becomes a running swarm in two commands, and a host is then recreated at its address. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { createDriver } from '../../drivers/docker/driver.ts';
import { BELT } from '../program.ts';
import { clear, clusterTag, make, OPTIONS, order, sh, skipReason, sshKey, until } from './stage.ts';

const MINUTES = 60_000;

test.skipIf(skipReason !== null)(
  'an inventory becomes a swarm, and a recreated host rejoins after a confirmation',
  { timeout: 20 * MINUTES },
  async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'belt-inventory-'));
    const driver = createDriver(OPTIONS);
    const tag = clusterTag('inventory');
    onTestFinished(async () => {
      await clear(driver, tag);
      rmSync(folder, { recursive: true });
    });

    const owner = await sshKey(folder);
    async function createHosts(...machines) {
      const hosts = await make(driver, { ...order(tag, [], owner.publicKey), machines, image: 'debian-13-docker' });
      for (const { publicIpv4 } of hosts)
        await until('sshd', MINUTES, async () => (await owner.ssh(publicIpv4, 'true')).code === 0);
      return hosts.toSorted((a, b) => a.name.localeCompare(b.name));
    }
    async function belt(command, exit = 0) {
      const env = { ...process.env, HOME: folder, SSH_AUTH_SOCK: '' };
      const ran = await sh('zsh', ['-c', `"${BELT}" ${command}`], { cwd: folder, timeoutMs: 8 * MINUTES, env });
      const output = ran.stdout + ran.stderr;
      console.log(`$ belt ${command}\n${output}`);
      expect(ran.code, output).toBe(exit);
      return output;
    }
    const readyNodes = async () =>
      (await belt("docker node ls --format '{{.Status}}'")).split('\n').filter((line) => line === 'Ready').length;

    const place = { region: 'x', zone: null };
    const [first, second, third] = await createHosts(...['h1', 'h2', 'h3'].map((name) => ({ name, ...place })));
    writeFileSync(
      path.join(folder, 'hosts.ini'),
      `[managers]\nboss ansible_host=${first.publicIpv4}
[web]\nweb1 ansible_host=${second.publicIpv4}\nweb2 ansible_host=${third.publicIpv4}
[all:vars]\nansible_user=root\nansible_ssh_private_key_file=key\n`,
    );

    await belt('init shop --inventory hosts.ini');
    expect(await belt('apply --yes')).toContain("authorize the cluster's SSH key");
    expect(await readyNodes()).toBe(3);
    await belt('plan --detailed-exitcode');

    await driver.destroy([second.id], AbortSignal.timeout(MINUTES));
    const [recreated] = await createHosts({ name: 'h4', ...place, privateIpv4: second.privateIpv4 });
    expect(recreated.publicIpv4).toBe(second.publicIpv4);
    await until('the plan names the host', 2 * MINUTES, async () => /web1 .*was recreated/.test(await belt('plan')));
    await belt('apply', 5);
    expect((await owner.ssh(recreated.publicIpv4, 'wc -l <.ssh/authorized_keys')).stdout.trim()).toBe('1');

    expect(await belt('apply --yes')).not.toContain('warning');
    expect(await readyNodes()).toBe(3);
    await belt('plan --detailed-exitcode');
    await belt('destroy --yes');
  },
);
