/** Recoveries by an operator who cannot reach managers that are still running. */
import { cpSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { agentCacheIn } from '../../src/swarm/client/agent-cache.ts';

const LIMIT = { timeout: 400_000 };
const PRELOAD = ['--import', import.meta.resolve('./block-hosts.ts')];
const refusedBy = (names) => ({ code: 5, stderr: expect.stringContaining(`${names} reported a running leader`) });
const nodesOf = async (site) => JSON.parse((await site.quick('swarm nodes --json')).stdout);

const powerOf = async (site) =>
  JSON.parse((await site.quick('ls --json')).stdout).map(
    ({ name, status, tags }) => `${name} ${status}${tags['belt.generation'] ? ' marked' : ''}`,
  );

function openSite() {
  const site = new CrashSite();
  onTestFinished(() => site.end());
  return site;
}

async function run(site, ...commands) {
  for (const command of commands) expect(await site.quick(command), command).toMatchObject({ code: 0 });
}

/** Returns a function that runs commands in `folder`, without a route to the machines in `range`. */
async function cutOff(site, range, folder = site) {
  const BLOCKED_HOSTS = (await site.quick(`ip ${range}`)).stdout.match(/127[.\d]+/g).join(' ');
  return (command, env) => folder.belt(command.split(' '), { BLOCKED_HOSTS, ...env }, PRELOAD);
}

test('a worker stops a restore from an outdated folder without a cloud, unless it is overridden', LIMIT, async () => {
  const site = openSite();
  await run(site, 'create 512mb mg0 node1 spare', 'swarm init mg0', 'swarm join mg0 node1', 'backup create');
  const outdated = new CrashSite(site);
  onTestFinished(() => outdated.remove());
  cpSync(path.join(site.folder, '.belt'), path.join(outdated.folder, '.belt'), { recursive: true });
  await run(site, 'create 512mb mg1', 'swarm join --manager mg0 mg1', 'swarm leave --yes --force mg0', 'rm --yes mg0');
  await run(site, 'swarm label node1 disk=ssd');
  const belt = await cutOff(site, 'mg1', outdated);
  const noCloud = { BELT_NO_CLOUD: '1' };

  const commands = ['backup restore latest --managers spare --yes', 'backup restore --managers spare --dry-run'];
  for (const result of await Promise.all(commands.map((command) => belt(command, noCloud))))
    expect(result).toMatchObject(refusedBy('node1'));
  expect(await nodesOf(site)).toMatchObject([{ name: 'mg1' }, { status: 'ready', labels: { disk: 'ssd' } }]);

  expect(await belt('backup restore latest --managers spare --yes --allow-split-brain', noCloud)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Restored cluster'),
    stderr: expect.stringMatching(/Cannot verify .*the cloud did not list.*last backed up/s),
  });
  expect(JSON.parse((await belt('swarm nodes --json', noCloud)).stdout)).toMatchObject([
    { name: 'spare', role: 'manager' },
    { name: 'node1', status: 'ready' },
  ]);
});

test('a rebuild requires consent to fence a running quorum, which then rejoins', LIMIT, async () => {
  const site = openSite();
  await run(site, 'create 512mb mg[0:2] node1', 'swarm form 3/1 mg[0:2]', 'swarm join mg0 node1', 'swarm lead mg0');
  await run(site, 'backup create');
  const belt = await cutOff(site, 'mg[0:1]');

  expect(await belt('swarm rebuild --yes')).toMatchObject(refusedBy('mg2,node1'));
  expect(await belt('swarm rebuild --from mg2 --force --dry-run')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/mg\[0:1\] did not respond and may be running.*last backed up/s),
  });

  expect(await belt('swarm rebuild --yes --from mg2 --force')).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('belt swarm rebuild --from mg2 --force --allow-split-brain'),
  });
  expect(await powerOf(site)).toEqual(['mg0 active', 'mg1 active', 'mg2 active', 'node1 active']);

  const epoch = () => agentCacheIn(path.join(site.folder, '.belt/default')).epoch;
  const before = epoch();
  expect(await belt('swarm rebuild --yes --from mg2 --force --allow-split-brain')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('node1: rejoined as a worker'),
  });
  expect(await powerOf(site)).toEqual(['mg0 off', 'mg1 off', 'mg2 active marked', 'node1 active']);

  await run(site, 'start mg[0:1]', 'backup create');
  const status = async () => JSON.parse((await site.quick('swarm status --json')).stdout || '{}');
  await expect.poll(status, { interval: 1_000 }).toMatchObject({ reachable: 3, workers: { ready: 1 } });
  expect(epoch()).toBeGreaterThan(before);
});
