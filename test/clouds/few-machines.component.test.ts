/** A command for a few machines sends as many requests in a large cluster as in a small one. */
import { cpSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { patternsAbove } from '../../drivers/ec2/lookups.ts';
import { filtered } from '../fakes/ec2/query.ts';
import { startGeneration } from '../../src/operations/lifecycle/start-generation.ts';
import { noteGeneration } from '../../src/workspace/generation/note-generation.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { CrashSite } from '../crash/crash.ts';
import { EVERY_CLOUD } from './every-cloud.ts';

const CLOUDS = Object.keys(EVERY_CLOUD);
const MACHINES = 60;
const UNLIMITED = {
  digitalocean: ['calls_per_hour: 500000', 'calls_per_minute: 25000'],
  ec2: ['limit_scale: 100'],
  azure: ['limit_scale: 100'],
  openstack: ['calls_per_second: 1000'],
  hetzner: ['calls_per_hour: 360000'],
};
/** A machine that no command below names. */
const BYSTANDER = 'node40';
const { signal } = new AbortController();

function openFolder(cloud, { onTestFinished }, original = undefined) {
  const site = new CrashSite();
  onTestFinished(() => site.remove());
  const block = [...cloud.block, ...UNLIMITED[cloud.driver]];
  const settings = `driver: ${cloud.driver}\nallow_from: [anywhere]\n${cloud.driver}: { ${block.join(', ')} }`;
  writeFileSync(path.join(site.folder, '.belt.yml'), settings);
  if (original) cpSync(path.join(original.folder, '.belt'), path.join(site.folder, '.belt'), { recursive: true });

  const ports = () => ({ cwd: site.folder, env: { ...site.env, ...cloud.env }, now: Date.now, signal });
  return {
    folder: site.folder,
    belt: (command) => site.quick(command, cloud.env),
    workspace: () => new Workspace(ports(), SILENT, {}, 'test'),
  };
}

async function openCluster(name, context) {
  const cloud = await EVERY_CLOUD[name](100);
  context.onTestFinished(cloud.close);
  const own = openFolder(cloud, context);
  expect(await own.belt(`create 2gb node[1:${MACHINES}] --yes`)).toMatchObject({ code: 0 });
  return { cloud, own };
}

/** Runs a command, and returns the calls whose replies had the bystander. Every list of the cluster is among them. */
async function listsOf(cloud, folder, command, code = 0) {
  const { id } = folder.workspace().cluster().state.machines[BYSTANDER];
  const mark = new RegExp(`["/>:]${id.split('/').at(-1)}["<,]`);
  const lists = [];
  cloud.fake.watchers.clear();
  cloud.fake.watchers.add((call, { body = '' }) => mark.test(body) && lists.push(call.name));

  const result = await folder.belt(command);
  expect(result.code, `${command}: ${result.stderr}`).toBe(code);
  return lists;
}

test.concurrent.for(CLOUDS)('%s lists no other machines for a command that names a few', async (name, context) => {
  const { expect } = context;
  const { cloud, own } = await openCluster(name, context);
  expect(await listsOf(cloud, own, 'ls')).not.toEqual([]);

  const commands = ['ip node7', 'ls node[7:9]', 'status node7', 'stop node7', 'start node7', 'kill node[8:9]'];
  for (const command of [...commands, 'restart node7'])
    expect.soft(await listsOf(cloud, own, command), command).toEqual([]);
  expect((await own.belt('ls node8')).stdout).toMatch(/node8 .* off/);

  // Azure reads the machine's scale set, which has up to 1,000 members.
  const removal = await listsOf(cloud, own, 'rm node[7:8] --yes --force');
  expect.soft(removal).toEqual(name === 'azure' ? ['LIST virtualMachines'] : []);
  expect(cloud.machines()).toBe(MACHINES - 2);

  // No filter finds an EC2 instance by name before its tag is written, or the unattached ports in OpenStack.
  const creation = await listsOf(cloud, own, 'create 2gb extra --yes');
  expect
    .soft(creation)
    .toEqual({ ec2: ['DescribeInstances', 'DescribeInstances'], openstack: ['GET ports'] }[name] ?? []);
  expect(cloud.machines()).toBe(MACHINES - 1);

  // A cluster that was recovered does not list its own generation either.
  const ws = own.workspace();
  await startGeneration(ws, { managers: [ws.cluster().state.machines.node1] });
  expect(await listsOf(cloud, own, 'stop node10')).toEqual([]);
});

test.concurrent.for(CLOUDS)('%s finds a successor and a replacement without a list', async (name, context) => {
  const { expect } = context;
  const { cloud, own } = await openCluster(name, context);
  const outdated = openFolder(cloud, context, own);
  const rebuilt = openFolder(cloud, context, own);
  const relocated = openFolder(cloud, context, own);

  expect(await own.belt('rm node5 --yes --force')).toMatchObject({ code: 0 });
  expect(await outdated.belt('ip node5')).toMatchObject({ stderr: expect.stringContaining('no longer lists node5') });
  expect(await own.belt('create 2gb node5 --yes')).toMatchObject({ code: 0 });
  expect((await outdated.belt('ip node5')).stdout).toBe((await own.belt('ip node5')).stdout);

  // A rebuild marks a machine that exists.
  const ws = rebuilt.workspace();
  await startGeneration(ws, { managers: [ws.cluster().state.machines.node1] });
  for (const command of ['stop node7', 'rm node7 --yes --force'])
    expect(await outdated.belt(command)).toMatchObject({ stderr: expect.stringContaining('recovery has replaced') });

  // A later relocation creates one.
  noteGeneration(relocated.workspace(), { number: 4_000_000_000, hasAliases: true });
  expect(await relocated.belt('create 2gb mg0 --yes')).toMatchObject({ code: 0 });
  expect(await relocated.belt('ip mg0')).toMatchObject({ code: 0 });
  expect(await rebuilt.belt('stop node7')).toMatchObject({ stderr: expect.stringContaining('this cluster with mg0') });
  expect((await own.belt('ls node7')).stdout).toMatch(/node7 .* active/);
});

test.for([1, 1_799_165_399, 1_999_999_999, 4_000_000_000])('EC2 finds only the generations above %i', (number) => {
  const generations = [1_000_000_000, 1_799_165_398, 1_799_165_399, 1_799_165_400, 2_000_000_000, 4_000_000_001];
  const request = { Filter: [{ Name: 'tag:belt.generation', Value: patternsAbove(number) }] };
  expect(filtered(generations, request, String)).toEqual(generations.filter((other) => other > number));
});
