/**
 * The README's smallest machine at its first boot: 512 MB without swap or Docker. sshd answers before Debian's
 * cloud-init has written the package sources, and another apt then holds the lock. A third server has the user data of
 * `belt create`, and prepares itself.
 */
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { preparationCommand } from '../../src/bootstrap/preparation.ts';
import { mergeCloudInit } from '../../src/provision/cloud-init.ts';
import { createInjectedKey } from '../../src/provision/injected-key.ts';
import { HOST, serve } from '../lab/namespaces.ts';
import { ensureFirstBootDisk, PROXY_PORT } from '../vm/stock/images.ts';
import { StockSite } from '../vm/stock/site.ts';
import { startRegistry } from './npm-registry.ts';
import { writeWebContext } from './stack-images.ts';
import { skipReason } from './stage.ts';

/** The user's commands end only when belt is waiting for them, and note whether Docker came first. */
const ownCloudInit = (proxy) => `#cloud-config
locale: false
preserve_hostname: true
apt:
  preserve_sources_list: false
  http_proxy: ${proxy}
  sources_list: deb http://deb.debian.org/debian trixie main
runcmd:
  - until pgrep -fx 'sleep 0.1'; do sleep 0.3; done; command -v dockerd >/srv/engine-before-runcmd; true
`;

describe.skipIf(skipReason !== null)('the first boot with 512 MB', { timeout: 1_800_000 }, () => {
  const site = new StockSite();
  let stopProxy;

  beforeAll(async () => {
    const image = await ensureFirstBootDisk();
    await site.open();
    const { servers } = site;
    stopProxy = await serve(HOST, 'proxy.ts', servers.network.operator, PROXY_PORT);
    await Promise.all([servers.start(0, { memoryMb: 512 }), servers.start(1, { memoryMb: 512, image })]);

    await servers.run(0, `ufw allow from ${servers.network.privateRange}`);
    await servers.run(1, `echo ${servers.network.operator} mirror-proxy >>/etc/hosts`);
    await site.run(`belt swarm adopt admin@${servers.addressOf(0)} --yes`);
  }, 1_800_000);

  afterAll(async () => {
    stopProxy?.();
    await site.close();
  });

  test('waits for cloud-init and for the other apt, installs Docker and joins', async () => {
    const state = 'systemctl list-jobs; ! command -v docker && ! grep -rs debian.org /etc/apt/sources.list*';
    expect(await site.servers.run(1, state)).toContain('cloud-config.service');

    await site.run(`belt swarm add admin@${site.servers.addressOf(1)} --yes`);
    expect(await site.servers.run(1, 'cat /run/lock-was-met')).toContain('Could not get lock');
  });

  test('runs a task and backs up its data, and the kernel kills nothing', async () => {
    writeWebContext(`${site.folder}/web`, 'small');
    const web = {
      build: 'web',
      volumes: ['data:/data'],
      deploy: { placement: { constraints: ['node.role==worker'] } },
    };
    writeFileSync(`${site.folder}/compose.yaml`, JSON.stringify({ services: { web }, volumes: { data: {} } }));
    await site.run('belt deploy --healthy-for 2s --yes');
    await site.run("belt service exec shop_web -- sh -c 'head -c 20000000 /dev/urandom >/data/rows'");
    await site.run('belt backup create --to ../safe --yes');
    await site.run('belt backup extract latest --volume shop_data --to ../extracted');
    expect(await site.run('wc -c <../extracted/rows')).toBe('20000000\n');
    await site.run('belt doctor --fail-on critical');

    for (const at of [0, 1]) {
      const memory = await site.servers.run(at, 'grep -hE "^(Mem|SwapTotal|oom_kill)" /proc/meminfo /proc/vmstat');
      console.log(`vps${at}:\n${memory}`);
      expect(memory).toMatch(/SwapTotal: +0 kB\noom_kill 0$/);
    }
  });

  test("with belt's user data, installs Docker and Node.js by itself after the user's commands", async () => {
    const { servers } = site;
    const { operator } = servers.network;
    const registry = await startRegistry({ host: operator });
    onTestFinished(() => registry.close());

    const engine = { kind: 'docker', version: '', installUrl: '', config: { labels: ['from=boot'] } };
    const { userData } = createInjectedKey([], preparationCommand({ engine, registry: `${registry.url}/` }));
    const files = {
      '/var/lib/cloud/seed/nocloud/user-data': mergeCloudInit(
        userData,
        ownCloudInit(`http://${operator}:${PROXY_PORT}`),
        'own',
      ),
      '/etc/systemd/system/cloud-config.service.d/races.conf': '',
    };
    await servers.start(2, { memoryMb: 512, image: await ensureFirstBootDisk(), files });
    await site.run(`belt swarm add admin@${servers.addressOf(2)} --yes`);

    const logs = await servers.run(2, 'cd /run/belt-preparation; cat steps.log runtime.log');
    expect(logs).toMatch(/done kernel.*done engine-config.*done engine\n.*done runtime/s);
    expect(registry.downloads).toBe(1);
    expect(await servers.run(2, 'cat /srv/engine-before-runcmd; cloud-init status || true')).toBe('status: done');
    expect(await servers.run(2, 'docker info -f {{.Swarm.LocalNodeState}}; grep oom_kill /proc/vmstat')).toBe(
      'active\noom_kill 0',
    );
  });
});
