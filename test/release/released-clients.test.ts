/** The CLI and the controller of 078ddfa0 keep working after the agents and another operator's CLI are upgraded. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { createDriver } from '../../drivers/local/driver.ts';
import { readInstallation } from '../../src/swarm/controller/record.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { CrashSite } from '../crash/crash.ts';
import { releasedBelt } from './released-agent.ts';

const RELEASE = '078ddfa0';
const WAIT = { timeout: 240_000, interval: 1_000 };
const CLUSTER_FILE = `driver: local
groups:
  managers: { role: manager, topology: 1/1, size: 512mb, names: 'mg[0:9]' }
  web: { count: 2, size: 512mb, names: 'web[1:9]', heal: { after: 2s } }
`;

test(`the CLI and controller of ${RELEASE} operate an upgraded cluster`, { timeout: 900_000 }, async () => {
  const site = new CrashSite();
  onTestFinished(() => site.end());
  const old = releasedBelt(site, RELEASE);
  const { signal } = new AbortController();
  const json = async (command) => JSON.parse(await site.done(`${command} --json`));
  const nodes = async () => Object.fromEntries((await json('swarm nodes')).map((node) => [node.name, node]));

  writeFileSync(path.join(site.folder, 'belt.cluster.yml'), CLUSTER_FILE);
  await old('apply --yes');
  await old('keep --install --every 1s --yes');
  await site.done('group pause web');
  await site.done('swarm upgrade --agent --healthy-for 1s --yes mg0 web[1:2]');
  await site.done('group resume web');
  const current = { status: 'ready', agentStatus: 'current' };
  expect(await nodes()).toMatchObject({ mg0: current, web1: current, web2: current });

  // Each CLI reads what the other wrote.
  expect(JSON.parse(await old('plan --json')).steps).toEqual([]);
  await old('swarm label web2 by=old');
  await old('swarm backup old.age');
  await site.done('swarm backup new.age');
  expect(await json('swarm backup verify old.age')).toMatchObject({ nodes: 3 });
  expect(JSON.parse(await old('swarm backup verify new.age --json'))).toMatchObject({ nodes: 3 });

  // The upgrade included the controller. The old CLI installs its own again, which replaces a lost worker.
  await old('keep --install --every 1s --yes');
  const lost = (await nodes()).web1.id;
  const { machines } = JSON.parse(readFileSync(path.join(site.folder, '.belt/default/state.json'), 'utf8')).body;
  await createDriver({ home: site.env.BELT_LOCAL_HOME, ssh_port: 2222 }).destroy([machines.web1.id], signal);
  const workers = async () => (await json('swarm nodes')).filter(({ role }) => role === 'worker');
  await expect
    .poll(async () => (await workers()).map(({ id, status }) => (id === lost ? 'lost' : status)), WAIT)
    .toEqual(['ready', 'ready']);

  const workspace = new Workspace({ cwd: site.folder, env: site.env, now: Date.now, signal }, SILENT, {}, 'test');
  expect((await withSwarm(workspace, workspace.cluster(), readInstallation)).version).toBe(`0.3.0+${RELEASE}`);
  expect(await nodes()).toMatchObject({ mg0: current, web2: { ...current, labels: { by: 'old' } } });
  await expect.poll(async () => (await json('plan')).steps, WAIT).toEqual([]);
});
