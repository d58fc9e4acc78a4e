import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import type { Group } from '../../../src/planning/groups/group.ts';
import { observe } from '../../../src/operations/groups/observe.ts';
import { planGroups, planObserved } from '../../../src/operations/apply/plan-groups.ts';
import { openContext } from '../../../src/operations/apply/open-context.ts';
import { newCluster } from '../../../src/workspace/new-cluster.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';
import { memoryDriver, MemoryCloud } from '../../provision/memory-driver.ts';

test('plans to destroy duplicate machines, and ignores machines outside all groups', async () => {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-plan-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const groups = 'm: { role: manager, topology: 1/1, size: 1gb }, web: { count: 1, size: 1gb }';
  writeFileSync(path.join(cwd, 'belt.cluster.yml'), `driver: local\ngroups: { ${groups} }\n`);
  const { signal } = new AbortController();
  const cloud = new MemoryCloud();
  const ports = { cwd, env: {}, now: Date.now, signal, drivers: { local: memoryDriver(cloud) } };
  const ws = new Workspace(ports, SILENT, {}, 'plan');
  await newCluster(ws.home, ws.clusterName, 'plan', ports);
  const context = await openContext(ws);
  const { clusterId } = ws.cluster().tag;
  const datacenter = `local:${context.desired.groups[0]?.regions[0]}`;
  for (const name of ['m1', 'web1', 'web1', 'mine', 'mine'])
    cloud.add({ name, clusterId, datacenter, size: 'm1024', memoryMb: 1024 });
  const { steps, machines, others } = await planObserved(context, await observe(context), false);
  expect(steps.map(({ do: action, on }) => [action, ...on])).toEqual([
    ['init', 'm1'],
    ['join', 'web1'],
    ['destroy', 'web1'],
  ]);
  expect([steps.at(-1)?.why, machines, others]).toEqual([
    'duplicate name, destroying local m-3',
    { before: 3, after: 2 },
    ['mine'],
  ]);

  // A removed group counts toward the cost until its machines are destroyed.
  const [, web] = context.desired.groups;
  const old = { ...(web as Group), name: 'old', count: 0, names: ['mine'], prices: {}, pricePerHour: 0.5 };
  const desired = { ...context.desired, groups: [...context.desired.groups, old] };
  const { price } = await planObserved({ ...context, desired }, await observe(context), false);
  expect(price?.before).toBeCloseTo(0.5 + 3 * 0.01024);
});

test('plans the notifications that a variable enables', async () => {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-plan-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const groups = 'm: { role: manager, topology: 1/1, size: 1gb }';
  writeFileSync(path.join(cwd, 'belt.cluster.yml'), `driver: local\ngroups: { ${groups} }\n`);
  const { signal } = new AbortController();
  const ports = { cwd, now: Date.now, signal, drivers: { local: memoryDriver(new MemoryCloud()) } };
  const planWith = async (env) => (await planGroups(new Workspace({ ...ports, env }, SILENT, {}, 'plan'))).resources;

  expect(await planWith({})).toEqual([]);
  expect(await planWith({ BELT_NOTIFY_WEBHOOK: 'http://127.0.0.1/hook' })).toMatchObject([{ name: 'notify' }]);
});
