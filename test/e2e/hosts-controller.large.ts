/** The controller on a manager replaces a dead host with a spare one, and the operator's directory follows. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';

import { createDriver } from '../../drivers/docker/driver.ts';
import { commandLine } from '../clouds/command-line.ts';
import { clear, clusterTag, make, OPTIONS, order, skipReason, sshKey, until } from './stage.ts';
import { OWN_MACHINES } from '../shared-cache.ts';

const MINUTES = 60_000;

test.skipIf(skipReason !== null)(
  'the controller and the operator share their claims on hosts',
  async () => {
    const [cli, driver, tag] = [commandLine('', OWN_MACHINES), createDriver(OPTIONS), clusterTag('spare')];
    onTestFinished(() => clear(driver, tag).finally(cli.remove), 2 * MINUTES);
    const belt = async (command) => {
      const { exit, stdout, stderr } = await cli.belt(...command.split(' '));
      console.log(`$ belt ${command}   exit ${exit}\n${stdout}${stderr}`);
      expect(exit, stderr).toBe(0);
      return stdout;
    };
    const owner = await sshKey(cli.folder);
    const hosts = await make(
      driver,
      order(
        tag,
        ['h1', 'h2', 'h3'].map((name) => [name, 'x']),
        owner.publicKey,
      ),
    );
    const [manager, first, spare] = hosts.map(({ publicIpv4 }) => publicIpv4);
    writeFileSync(
      path.join(cli.folder, 'belt.cluster.yml'),
      `cluster: site
engine: none
generic: { hosts: [${manager}, { address: ${first}, region: rack1 }, ${spare}] }
groups:
  managers: { driver: generic, role: manager, topology: 1/1 }
  db: { driver: generic, count: 1, heal: { after: 15s } }
`,
    );
    await belt('cluster new site');
    const key = readFileSync(path.join(cli.folder, '.belt/site/ssh_key.pub'), 'utf8').trim();
    for (const address of [manager, first, spare])
      await until(
        'the key is authorized',
        MINUTES,
        async () => (await owner.ssh(address, `echo '${key}' >> /root/.ssh/authorized_keys`)).code === 0,
      );
    await belt('apply --yes');
    await belt('controller install --every 5s --yes');

    await driver.power([hosts[1].id], 'kill', AbortSignal.timeout(MINUTES));
    await until('the spare host is db1', 5 * MINUTES, async () => {
      await sleep(5_000);
      const nodes = JSON.parse(await belt('swarm nodes --json'));
      return nodes.some(
        ({ name, datacenter, status }) => name === 'db1' && datacenter === 'generic:generic' && status === 'ready',
      );
    });
    expect(await belt('apply --yes')).not.toMatch(/create|destroy/);
    expect(JSON.parse(await belt('ls db1 --json'))).toMatchObject([{ id: `${spare}:22`, status: 'active' }]);
    await belt('exec db1 -- true');
  },
  15 * MINUTES,
);
