/** The controller on a manager, behind the firewalls that the cloud fakes have. */
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import { expect, test } from 'vitest';

import { Lab } from '../lab/lab.ts';
import { serve } from '../lab/namespaces.ts';
import { probe } from '../lab/probe.ts';
import { relaySocket, relayTo } from '../lab/relay.ts';
import { withScenario, SCENARIOS } from '../lab/scenarios.ts';
import { skipReason, until } from './stage.ts';
import { startDomainRig } from './domain-rig.ts';

const CLOUDS = [
  { cloud: 'ec2', scenario: SCENARIOS.mesh, regions: ['eu-west-1', 'us-east-1'], endpoint: 'AWS_ENDPOINT_URL' },
  { cloud: 'digitalocean', scenario: SCENARIOS.digitalocean, regions: ['nyc3'], endpoint: 'DIGITALOCEAN_API_URL' },
];

test.skipIf(skipReason !== null).for(CLOUDS)(
  'on $cloud, only the managers gain access, and a destroyed worker is replaced',
  { timeout: 1_500_000 },
  async ({ scenario, regions, endpoint }) =>
    withScenario(scenario, await Lab.open(), async (stage) => {
      const { lab, setup } = stage;
      writeFileSync(
        path.join(stage.folder, 'belt.cluster.yml'),
        `groups:
  managers: { role: manager, topology: 1/1, size: 2gb, names: mg0, regions: [${regions[0]}] }
  near: { count: 1, size: 2gb, names: near1, regions: [${regions[0]}] }
  far: { count: 1, size: 2gb, names: far1, regions: [${regions.at(-1)}] }
`,
      );
      const json = async (line) => JSON.parse((await stage.beltQuietly(`${line} --json`)).stdout);
      const addressOf = async (name) => (await json(`ls ${name}`))[0].publicIpv4;
      const namespaceOf = async (name) => lab.namespaceOf(`${await addressOf(name)}:22`);
      const reaches = async (from, to) => {
        await lab.settled();
        const address = await addressOf(to);
        const targets = [22, 2376, 2378].map((port) => ({ address, port, protocol: 'tcp' as const }));
        return [...new Set(await probe(await namespaceOf(from), targets))];
      };
      await stage.belt('apply --yes');
      expect(await reaches('mg0', 'far1')).toEqual(['silent']);

      const port = Number(new URL(setup.env[endpoint] ?? '').port);
      const relay = relayTo(() => connect(port, '127.0.0.1')).listen(relaySocket(port));
      const stopRelay = await serve(await namespaceOf('mg0'), './relay.ts', '127.0.0.1', port);
      try {
        await stage.belt('controller install --yes --every 5s');
        expect([await reaches('mg0', 'far1'), await reaches('mg0', 'near1')]).toEqual([['open'], ['open']]);
        expect(await reaches('near1', 'far1')).toEqual(['silent']);

        setup.enforce?.((await stage.beltQuietly('controller policy')).stdout);
        const [{ id }] = await json('ls far1');
        setup.destroy?.('far1');
        await until('far1 is replaced', 600_000, async () => {
          const [[now], { workers }] = [await json('ls far1'), await json('swarm status')];
          return now.id !== id && workers.ready === 2 && workers.total === 2;
        }).finally(() => stage.tryBelt('exec mg0 -- sudo journalctl -u belt-controller -n 40 -o cat'));
        expect((await stage.tryBelt('ssh far1 true')).stderr).not.toMatch(/pinned/i);

        await stage.belt('controller uninstall');
        expect(await reaches('mg0', 'far1')).toEqual(['silent']);
      } finally {
        stopRelay();
        relay.close();
      }
    }),
);

test.skipIf(skipReason !== null)(
  'the proxy opens its ports, and apply does not close them',
  { timeout: 1_500_000 },
  async () =>
    withScenario(SCENARIOS.digitalocean, await Lab.open(), async (stage) => {
      const rig = await startDomainRig(stage.folder, '127.0.0.1');
      await rig.stop();
      const managers = '{ role: manager, topology: 1/1, size: 2gb, names: mg0, regions: [nyc3] }';
      const file = `open: ['8080']\nproxy: ${JSON.stringify(rig.settings)}\ngroups:\n  managers: ${managers}\n`;
      writeFileSync(path.join(stage.folder, 'belt.cluster.yml'), file);
      await stage.belt('apply --yes');

      const engine = { DOCKER_HOST: process.env['DOCKER_HOST'] ?? '' };
      expect(await stage.belt('proxy enable --dry-run', engine)).toContain('open port 80 and 443');
      await stage.belt('proxy enable --yes', engine);
      expect(JSON.parse(await stage.belt('plan --json'))).toMatchObject({ configuration: [], resources: [] });
      writeFileSync(path.join(stage.folder, 'belt.cluster.yml'), file.replace('8080', '8081'));
      expect((await stage.tryBelt('apply --yes')).stderr).toContain('must include 80 and 443');

      await stage.lab.settled();
      const address = (await stage.belt('ip mg0')).trim();
      expect((await stage.shell(`curl -sm 20 --noproxy '*' http://${address}/ping`)).stdout).toMatch(/^belt /);
    }),
);
