/** Which machines a restore recreates. */
import { expect, test } from 'vitest';

import { planRecreation, namesIn } from '../../../src/operations/recovery/recreate-machines.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';
import { stage } from '../../cli/line.ts';
import { memoryDriver } from '../../provision/memory-driver.ts';

test('recreates a lost machine that was created after the backup', async () => {
  using fixture = stage();
  await fixture.belt('create', '1gb', 'mg0');
  fixture.cloud.machines.clear();
  const { signal } = new AbortController();
  const ports = {
    cwd: fixture.folder,
    env: {},
    now: Date.now,
    signal,
    drivers: { local: memoryDriver(fixture.cloud) },
  };
  const place = { driver: 'local', region: 'a', datacenter: 'local:a', size: '1gb', privateIpv4: null };
  const agents = { nodes: [{ name: 'mg0', role: 'manager', ...place } as const], takenAt: new Date(0).toISOString() };
  const ws = new Workspace(ports, SILENT, {}, 'backup restore');
  const recreation = await planRecreation(ws, { agents, machines: [] }, { create: true });
  expect([namesIn(recreation), recreation.gone]).toEqual([['mg0'], ['mg0']]);
});
