/** Every command gives a replaced node the same things. It runs on Hetzner's fake, with real agents. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { destroyMachine } from '../../src/planning/steps/grants.ts';
import { openCloud, REGIONS } from './regional-cloud.ts';

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });
const [a, b, c] = REGIONS.hetzner;
let site;
let firstSize;
const json = async (command) => JSON.parse(await site.belt(`${command} --json`));
const named = async (command, name) => (await json(command)).find((one) => one.name === name);
const logOf = (kind) => readFileSync(`${site.folder}/${kind}.log`, 'utf8');

async function destroyInCloud(name) {
  const ws = site.workspace();
  const machine = ws.cluster().state.machines[name];
  ws.grants.add([destroyMachine(machine)], 'requested');
  await (await ws.driver()).destroy([machine.id], ws.signal);
}

async function expectNothingToDo() {
  expect(await json('plan')).toMatchObject({ steps: [], loadBalancers: [] });
  expect((await json('network apply')).rules.flatMap(({ added, removed }) => [...added, ...removed])).toEqual([]);
}

beforeAll(async () => {
  site = await openCloud('hetzner', 'refuses');
  const { folder, belt } = site;
  const machine = `size: [2gb, 8gb], heal: { after: 1s }, setup: [{ run: 'echo $BELT_MACHINE >>${folder}/setup.log' }]`;
  writeFileSync(
    `${folder}/belt.cluster.yml`,
    `cluster: default
groups:
  managers: { role: manager, topology: 3/3, regions: [${a}, ${b}, ${c}], names: 'mg[0:9]', ${machine} }
  web: { count: 2, regions: [${a}], names: 'node[1:9]', labels: { tier: web }, ${machine} }
load_balancers:
  admin: { group: managers, ports: [8080] }
  front: { group: web, ports: [80] }
`,
  );
  mkdirSync(`${folder}/.belt/hooks`, { recursive: true, mode: 0o700 });
  for (const hook of ['pre-create', 'post-create', 'pre-join', 'post-join'])
    writeFileSync(`${folder}/.belt/hooks/${hook}`, `#!/bin/sh\necho ${hook} $BELT_RANGE >>${folder}/hooks.log\n`, {
      mode: 0o700,
    });

  await belt('cluster config --trust --yes');
  await belt('apply --yes');
  firstSize = (await named('ls', 'mg0')).size;
  site.cloud.fake.project.settings.soldOut.push(...[a, b, c].map((region) => `${firstSize}@${region}`));
});
afterAll(() => site.close());

test.each([
  ['recover --yes', 'mg0'],
  ['recover --yes', 'node1'],
  ['swarm rebuild --create --yes', 'mg1'],
  ['swarm replace mg2 --yes', 'mg2'],
  ['apply --yes', 'node2'],
])('belt %s brings %s back whole', async (command, name) => {
  await site.belt(`swarm label ${name} rack=7`);
  await site.belt(`swarm availability pause ${name}`);
  await destroyInCloud(name);
  await expect.poll(async () => (await named('swarm nodes', name)).status, { timeout: 90_000 }).toBe('down');
  for (const kind of ['setup', 'hooks']) writeFileSync(`${site.folder}/${kind}.log`, '');

  await site.belt(command);

  const labels = name.startsWith('node') ? { rack: '7', tier: 'web' } : { rack: '7' };
  expect(await named('swarm nodes', name)).toMatchObject({ status: 'ready', labels, availability: 'pause' });
  expect((await named('ls', name)).size).not.toBe(firstSize);
  expect(logOf('setup')).toBe(`${name}\n`);
  for (const hook of ['pre-create', 'post-create', 'pre-join', 'post-join'])
    expect(logOf('hooks')).toContain(`${hook} ${name}\n`);
  expect((await json('lb ls')).flatMap(({ members }) => members.map((member) => member.name))).toContain(name);
  await expectNothingToDo();
});

test('belt swarm join gives a machine what its group declares', async () => {
  await site.belt('swarm remove node2 --destroy --yes');
  await site.belt(`create 8gb node2 --region ${a}`);
  writeFileSync(`${site.folder}/setup.log`, '');
  await site.belt('swarm join mg0 node2');

  expect((await named('swarm nodes', 'node2')).labels).toEqual({ tier: 'web' });
  expect(logOf('setup')).toBe('node2\n');
  await expectNothingToDo();
});

test("belt rm closes the other regions' firewalls to the machine's address", async () => {
  await site.belt(`create 8gb spare --region ${REGIONS.hetzner[3]}`);
  await site.belt('swarm join mg0 spare');
  await site.belt('rm spare --yes');
  await expectNothingToDo();
});
