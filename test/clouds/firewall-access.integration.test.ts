/** `belt access` reads the clouds' firewalls, and an address that is taken away no longer gets in. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';

import { cloudFixture } from '../cli/cloud-fixture.ts';
import { EVERY_CLOUD } from './every-cloud.ts';
import { openCloud } from './regional-cloud.ts';

vi.setConfig({ testTimeout: 300_000 });

const FORMER = '198.51.100.66';

function replaceIn(file, before, after) {
  writeFileSync(file, readFileSync(file, 'utf8').replace(before, after));
}

const sourcesIn = (json) =>
  JSON.parse(json)
    .holders.filter(({ way }) => way === 'firewall')
    .map(({ status, who, rights }) => `${status} ${who} ${/port (.*) in /.exec(rights)[1]}`)
    .toSorted();

test.for(Object.keys(EVERY_CLOUD))('lists the sources that %s admits', async (name) => {
  const cloud = await EVERY_CLOUD[name]();
  onTestFinished(cloud.close);
  const block = [`region: ${cloud.region}`, ...cloud.block, ...(name === 'ec2' ? [`regions: [${cloud.region}]`] : [])];
  using cli = cloudFixture(`driver: ${name}\nallow_from: [203.0.113.7, ${FORMER}]\n${name}: { ${block} }\n`, cloud.env);
  expect(await cli.belt('create', '2gb', 'mg0')).toMatchObject({ exit: 0 });

  // The machine has no SSH server, and an address that is not applied yet admits nobody.
  rmSync(`${cli.folder}/.belt/default/ssh_key`);
  replaceIn(`${cli.folder}/.belt.yml`, FORMER, '192.0.2.1');

  expect(sourcesIn((await cli.belt('access', '--json')).stdout)).toEqual([
    'active 203.0.113.7/32 22, 2376, 2378',
    `withdrawn ${FORMER}/32 22, 2376, 2378`,
  ]);
});

test("any command that publishes a narrower allow_from closes the firewall, and leaves the owner's rule", async () => {
  const { belt, cloud, folder, close } = await openCloud('hetzner', 'refuses');
  onTestFinished(close);
  replaceIn(`${folder}/.belt.yml`, 'anywhere', `127.0.0.0/8, ${FORMER}`);
  await belt('create 2gb mg0');
  await belt('swarm form 1/1 mg0');

  const firewalls = () => cloud.fake.project.all('firewalls');
  const admitted = () => firewalls().flatMap(({ rules }) => rules.flatMap((rule) => rule.source_ips));
  firewalls()[0].rules.push({ direction: 'in', protocol: 'tcp', port: '20-30', source_ips: ['192.0.2.0/24'] });

  let isDown = true;
  const on = ({ path }) => isDown && path.includes('/firewalls');
  cloud.fake.faults.add({ kind: 'answer', status: 503, on, times: Number.POSITIVE_INFINITY });
  replaceIn(`${folder}/.belt.yml`, `, ${FORMER}`, '');
  expect(await belt('cluster update protected=false', 3)).toContain('belt access finish');
  expect(admitted()).toContain(`${FORMER}/32`);

  isDown = false;
  await belt('access finish --yes');
  expect(admitted()).not.toContain(`${FORMER}/32`);
  expect(sourcesIn(await belt('access --json'))).toEqual([
    'active 127.0.0.0/8 22, 2376, 2378',
    'foreign 192.0.2.0/24 22',
  ]);

  replaceIn(`${folder}/.belt.yml`, '127.0.0.0/8', '203.0.113.7');
  expect(await belt('cluster update protected=false --yes', 3)).toContain('--allow-lockout');
  expect(admitted()).toContain('127.0.0.0/8');
});
