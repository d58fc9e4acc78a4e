/** The library against real agents. The tests share one swarm and run in order. */
import { execFile } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, expect, test, vi } from 'vitest';

import * as belt from '../../src/library.ts';
import { CrashSite } from '../crash/crash.ts';

vi.setConfig({ testTimeout: 180_000 });

const site = new CrashSite();
const place = { folder: site.folder, env: site.env };
const confirmed = { ...place, listener: { ask: () => Promise.resolve(true) } };
const EXAMPLE = fileURLToPath(new URL('../../examples/recover-swarm.ts', import.meta.url));

afterAll(() => site.end());

async function example(...args) {
  const options = { cwd: site.folder, env: site.env };
  return (await promisify(execFile)(process.execPath, ['--conditions=source', EXAMPLE, ...args], options)).stdout;
}
const codeOf = (call) => call.then(() => 'resolved').catch((error) => error.code);
const worker = async () => (await belt.listNodes(place)).nodes.find(({ name }) => name === 'web1');
const acts = ({ steps }) => steps.map((step) => step.do);

test('plans a cluster file, and applies it only when confirmed', async () => {
  writeFileSync(
    path.join(site.folder, 'belt.cluster.yml'),
    `cluster: default
driver: local
groups:
  managers: { role: manager, topology: 3/1, size: 512mb, names: 'mg[0:9]' }
  web: { count: 1, size: 512mb, labels: { tier: web } }
`,
  );
  const plan = await belt.planCluster(place);
  expect(plan.machines).toEqual({ before: 0, after: 4 });
  expect(await codeOf(belt.applyCluster(place))).toBe('protected');
  const onPlan = vi.fn();
  expect(await belt.applyCluster(confirmed, { onPlan })).toMatchObject({ steps: plan.steps, services: null });
  expect(onPlan).toHaveBeenCalledExactlyOnceWith(plan);
  expect((await belt.applyCluster(place)).steps).toEqual([]);
});

test('reports the status and the nodes', async () => {
  expect(await belt.swarmStatus(place)).toMatchObject({ quorum: 2, workers: { ready: 1, total: 1 }, backups: null });
  const { nodes, stale } = await belt.listNodes(place);
  expect(stale).toBeNull();
  expect(nodes.map(({ name }) => name).sort()).toEqual(['mg0', 'mg1', 'mg2', 'web1']);
  expect(await worker()).toMatchObject({ role: 'worker', status: 'ready', labels: { tier: 'web' } });
});

test('prints no warning about listeners', async () => {
  using warn = vi.spyOn(process, 'emitWarning');
  const { signal } = new AbortController();
  await Promise.all(Array.from({ length: 11 }, () => belt.swarmStatus({ ...place, signal })));

  expect(warn.mock.calls).toEqual([]);
  expect(EventEmitter.defaultMaxListeners).toBe(10);
});

test('previews a join, which joins nothing', async () => {
  await belt.createMachines(place, { size: '512mb', names: 'joiner' });
  const { steps } = await belt.previewJoin(place, { by: 'mg0', names: 'joiner' });

  expect(steps).toContainEqual(expect.objectContaining({ do: 'join', on: ['joiner'] }));
  expect((await belt.listNodes(place)).nodes).toHaveLength(4);
  await belt.removeMachines(confirmed, 'joiner');
});

test('rejects invalid requests and aborted calls before it changes anything', async () => {
  await expect(belt.drainNodes(place, { names: 'web1', dryRun: true })).rejects.toMatchObject({
    code: 'usage',
    message: expect.stringContaining('unknown option dryRun'),
  });
  for (const call of [
    () => belt.drainNodes(place, { names: [] }),
    () => belt.drainNodes(place, { names: 'web1', timeout: 'soon' }),
    () => belt.upgradeNodes(place, { names: 'web1' }),
    () => belt.upgradeNodes(place, { names: 'web1', reboot: true, force: 'no' }),
    () => belt.createBackup(place, { recipients: ['nobody'] }),
    () => belt.checkBackup(place, { from: '-' }),
    () => belt.scheduleBackups(place, { to: '/mnt', every: '1h' }),
    () => belt.restoreVolume(place, { volume: '../x' }),
    () => belt.restoreBackup(confirmed, { id: '../x' }),
    () => belt.rebuildSwarm(confirmed, { managers: 'web1', create: true }),
  ])
    expect(await codeOf(call()), String(call)).toBe('usage');
  expect(await codeOf(belt.drainNodes(place, { names: 'web9' }))).toBe('unknown_machine');
  const aborted = { ...place, signal: AbortSignal.abort() };
  expect(await codeOf(belt.drainNodes(aborted, { names: 'web1' }))).toBe('interrupted');
  expect((await worker()).availability).toBe('active');
});

test('journals a call under the name of its command', async () => {
  await belt.createMachines(place, { size: '512mb', names: 'spare' });
  await belt.removeMachines(confirmed, 'spare');
  expect((await site.quick('swarm journal')).stdout).toMatch(/belt rm .*spare/);
});

test('drains and activates nodes', async () => {
  const request = { names: '@role=worker' };
  const { steps } = JSON.parse((await site.quick('swarm drain web1 --dry-run --json')).stdout);
  expect(await belt.previewDrain(place, request)).toMatchObject({ steps, refused: false });
  expect(await belt.drainNodes(place, request)).toEqual([{ name: 'web1', changed: true }]);
  expect((await worker()).availability).toBe('drain');
  expect(await belt.activateNodes(place, request)).toEqual([{ name: 'web1', changed: true }]);
  expect((await worker()).availability).toBe('active');
});

test('runs the previewed steps of an upgrade, and records it in the journal', async () => {
  const request = { names: 'web1', reboot: true, healthyFor: '100ms' };
  const preview = await belt.previewUpgrade(place, request);
  expect(acts(preview)).toContain('reboot');
  const started = [];
  const result = await belt.upgradeNodes({ ...place, listener: { step: (step) => started.push(step) } }, request);
  expect(acts(result)).toEqual(acts(preview));
  expect(started).toEqual(result.steps);
  expect((await site.quick('swarm journal')).stdout).toContain('swarm reboot');
});

test('writes and verifies a backup, and refuses to restore it over a running swarm', async () => {
  const backup = await belt.createBackup(place);
  expect(backup).toMatchObject({ cluster: 'default', nodes: 4, status: 'complete', failure: null });
  expect(await belt.checkBackup(place)).toMatchObject({ takenAt: backup.takenAt, nodes: 4 });
  expect(await codeOf(belt.restoreBackup(confirmed, { id: 'latest', create: true }))).toBe('refused');
  expect(await example('--yes')).toMatch(/^The cluster is healthy/);
});

test('rebuilds a swarm that has lost quorum', async () => {
  await belt.removeMachines(confirmed, 'mg[1:2]', { force: true });
  await expect.poll(() => codeOf(belt.swarmStatus(place)), { timeout: 60_000 }).toBe('no_quorum');
  expect((await belt.listNodes(place)).stale.error.code).toBe('no_quorum');
  expect(acts(await belt.previewRebuild(place))).toContain('rebuild');
  expect(await codeOf(belt.rebuildSwarm(place))).toBe('protected');
  expect(await belt.rebuildSwarm(confirmed)).toMatchObject({ survivor: 'mg0', reformed: true, failure: null });
  expect((await belt.swarmStatus(place)).leader).toBe('mg0');
});

test('the example restores the latest backup when no manager is left', async () => {
  await belt.createBackup(place);
  await belt.removeMachines(confirmed, 'mg0', { force: true });
  await expect(belt.rebuildSwarm(confirmed)).rejects.toMatchObject({ code: 'failed', reason: 'no_survivor' });
  const request = { id: 'latest', create: true };
  expect(acts(await belt.previewBackupRestore(place, request))).toContain('restore');
  expect(await codeOf(belt.restoreBackup(place, request))).toBe('protected');
  // The rebuild above left one of three managers, so their group stays paused until an apply.
  const { stderr } = await example('--yes').catch((error) => error);
  expect(stderr).toMatch(/runs, but is not protected yet:\n.*group managers are paused.*Run: belt apply/);
  expect(await belt.restoreBackup(confirmed, request)).toMatchObject({ already: true, failure: null });
  expect((await worker()).labels).toEqual({ tier: 'web' });
});
