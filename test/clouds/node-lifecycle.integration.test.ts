/**
 * Every command gives a replaced node the same things. It runs on Hetzner's fake, with real agents.
 * `site.belt` checks the firewalls and the balancers after each command. The simulator has the column for prepared images.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { destroyMachine } from '../../src/planning/steps/grants.ts';
import { expandRanges } from '../../src/range/expand.ts';
import { openCloud, REGIONS } from './regional-cloud.ts';

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });
const [a, b, c, d] = REGIONS.hetzner;
const HOOKS = ['create', 'bootstrap', 'join'].flatMap((event) => [`pre-${event}`, `post-${event}`]);
let site;
let firstSize;
const json = async (command) => JSON.parse(await site.belt(`${command} --json`));
const named = async (command, name) => (await json(command)).find((one) => one.name === name);
const logOf = (kind) => readFileSync(`${site.folder}/${kind}.log`, 'utf8');
const hookedBy = (hook) =>
  expandRanges([...logOf('hooks').matchAll(new RegExp(`^${hook} (.+)`, 'gm'))].map(([, range]) => range));

async function destroyInCloud(name) {
  const ws = site.workspace();
  const machine = ws.cluster().state.machines[name];
  ws.grants.add([destroyMachine(machine)], 'requested');
  await (await ws.driver()).destroy([machine.id], ws.signal);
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
  for (const hook of HOOKS)
    writeFileSync(`${folder}/.belt/hooks/${hook}`, `#!/bin/sh\necho ${hook} $BELT_RANGE >>${folder}/hooks.log\n`, {
      mode: 0o700,
    });

  await belt('cluster config --trust --yes');
  await belt('apply --yes');
  firstSize = (await named('ls', 'mg0')).size;
  site.cloud.fake.project.settings.soldOut.push(...[a, b, c, d].map((region) => `${firstSize}@${region}`));
});
afterAll(() => site.close());

async function customize(name) {
  await site.belt(`swarm label ${name} rack=7`);
  await site.belt(`swarm availability pause ${name}`);
  for (const kind of ['setup', 'hooks']) writeFileSync(`${site.folder}/${kind}.log`, '');
}

async function expectWhole(name, replaced = [name]) {
  const labels = name.startsWith('node') ? { rack: '7', tier: 'web' } : { rack: '7' };
  expect(await named('swarm nodes', name)).toMatchObject({ status: 'ready', labels, availability: 'pause' });
  expect((await named('ls', name)).size).not.toBe(firstSize);
  expect(logOf('setup').trim().split('\n').sort()).toEqual(replaced);
  for (const hook of HOOKS) expect(hookedBy(hook)).toContain(name);
  expect((await json('lb ls')).flatMap(({ members }) => members.map((member) => member.name))).toContain(name);
}

test.each([
  ['recover --yes', 'mg0'],
  ['recover --yes', 'node1'],
  ['swarm rebuild --create --yes', 'mg1'],
  ['swarm replace mg2 --yes', 'mg2'],
  ['apply --yes', 'node2'],
  ['keep --once', 'node1'],
])('belt %s brings %s back whole', async (command, name) => {
  await customize(name);
  await destroyInCloud(name);
  await expect.poll(async () => (await named('swarm nodes', name)).status, { timeout: 90_000 }).toBe('down');

  await site.belt(command);
  await expectWhole(name);
  expect((await json('plan')).steps).toEqual([]);
});

test('belt swarm join gives a machine what its group declares', async () => {
  await site.belt('swarm remove node2 --destroy --yes');
  await site.belt(`create 8gb node2 --region ${a}`);
  writeFileSync(`${site.folder}/setup.log`, '');
  await site.belt('swarm join mg0 node2');

  expect((await named('swarm nodes', 'node2')).labels).toEqual({ tier: 'web' });
  expect(logOf('setup')).toBe('node2\n');
  expect((await json('plan')).steps).toEqual([]);
});

// The command refuses the machines of a group, so that columns of the group do not apply.
test('belt swarm upgrade --image brings a node back whole', async () => {
  await site.belt(`create 8gb spare --region ${d}`);
  await site.belt('swarm join mg0 spare');
  await customize('spare');
  await site.belt('swarm upgrade spare --image debian-12 --yes');

  expect(await named('swarm nodes', 'spare')).toMatchObject({ labels: { rack: '7' }, availability: 'pause' });
  for (const hook of HOOKS) expect(hookedBy(hook)).toContain('spare');
});

test("belt rm closes the other regions' firewalls to the machine's address", async () => {
  await site.belt('rm spare --yes');
  expect((await json('network apply')).rules.flatMap(({ removed }) => removed)).toEqual([]);
});

test('a restore brings every node back whole', async () => {
  const names = ['mg0', 'mg1', 'mg2', 'node1', 'node2'];
  await customize('node2');
  await site.belt('backup create --to backups --yes');
  for (const name of names) await destroyInCloud(name);

  await site.belt('backup restore latest --from backups --create --yes');
  for (const name of names) await expectWhole(name, names);
  await site.belt('apply --yes');
});

test('a relocation brings a node back whole', async () => {
  await customize('mg2');
  await site.fail(c);
  await site.belt(`swarm replace --relocate ${c}=${d} --yes`);
  await expectWhole('mg2');
});
