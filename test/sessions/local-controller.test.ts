/** The controller on the managers of a `local` cluster, while no operator's directory exists. */
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { afterAll, expect, onTestFailed, beforeEach, test } from 'vitest';

import { createDriver } from '../../drivers/local/driver.ts';
import { CrashSite } from '../crash/crash.ts';
import { until } from '../until.ts';

const TIMEOUT = { timeout: 240_000 };
const SECRET = 'hunter2-for-the-hook';
const site = new CrashSite();
/** A colleague without keys, who only watches. */
const watcher = new CrashSite(site);
const file = (name) => path.join(site.folder, name);
const driver = createDriver({ home: file('m'), ssh_port: 2222 });
const { signal } = new AbortController();
let tag;

const declare = (size) =>
  writeFileSync(
    file('belt.cluster.yml'),
    `driver: local
groups:
  managers:
    { role: manager, topology: 3/1, size: ${size}, names: 'mg[0:2]', heal: { after: 2s }, update: { healthy_for: 1s } }
  web: { count: 1, size: 512mb, names: web1, heal: { after: 2s } }
`,
  );
const machines = () => driver.list(tag, signal);
const named = async (name) => (await machines()).find((one) => one.name === name);
const rootOf = ({ id }) => file(`m/machines/${id}/root`);
const hasController = (machine) => existsSync(`${rootOf(machine)}/opt/belt/controller`);
const logOf = (machine) => {
  const log = `${rootOf(machine)}/var/log/belt-controller.log`;
  return existsSync(log) ? readFileSync(log, 'utf8') : '';
};
async function status(from = watcher) {
  const { code, stdout, stderr } = await from.quick('swarm status --json');
  if (code !== 0) throw new Error(stderr);
  return JSON.parse(stdout);
}
const created = () => readFileSync(file('created'), 'utf8').trim().split('\n');

/** Waits until every node is ready, and every manager has the controller. */
const healthy = (isDone = async () => true) =>
  until('a healthy cluster with an active controller', 180_000, async () => {
    if (!(await isDone())) return null;
    const { reachable, workers, controller } = await status();
    const isWhole = reachable === 3 && workers.total === 1 && workers.ready === 1 && controller.standby.length === 2;
    return isWhole && controller.active !== null && controller.checkedAt !== null && controller;
  });

async function destroyAndAwaitReplacement(name) {
  const old = await named(name);
  await driver.destroy([old.id], signal);
  return healthy(async () => ![undefined, old.id].includes((await named(name))?.id));
}

/** The memory that the controller's processes add to a machine, in MB. They share Node.js's code with the agent. */
function controllerMb(machine) {
  const sizes = readdirSync('/proc').map((pid) => {
    try {
      if (!readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(`${rootOf(machine)}/opt/belt/controller`)) return 0;
      const own = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8').matchAll(/^Private_(?:Clean|Dirty):\s+(\d+)/gm);
      return [...own].reduce((sum, [, kb]) => sum + Number(kb) / 1024, 0);
    } catch {
      return 0;
    }
  });
  return sizes.reduce((sum, size) => sum + size);
}

beforeEach(() =>
  onTestFailed(async () => {
    for (const machine of await machines()) console.log(`${machine.name}:\n${logOf(machine)}`);
  }),
);
afterAll(async () => {
  if (existsSync(file('away'))) renameSync(file('away'), file('.belt'));
  await site.end();
  watcher.remove();
});

test('is installed on the managers after a prompt that lists what it stores', TIMEOUT, async () => {
  declare('512mb');
  await site.done('apply --yes');
  tag = {
    cluster: 'default',
    clusterId: JSON.parse(readFileSync(file('.belt/default/state.json'), 'utf8')).body.cluster.id,
  };
  mkdirSync(file('.belt/hooks'));
  const hook = `#!/bin/sh\n[ "$TOKEN" = ${SECRET} ] && cat >>${file('created')}\n`;
  writeFileSync(file('.belt/hooks/pre-create'), hook, { mode: 0o700 });
  await site.quick('cluster config --trust --yes');

  const declined = await site.quick('controller install --env TOKEN', { TOKEN: SECRET });
  expect(declined.code).toBe(5);
  for (const item of ['SSH key', '$TOKEN', 'hooks/pre-create']) expect(declined.stderr).toContain(item);
  expect((await machines()).filter(hasController)).toEqual([]);

  const installed = await site.belt('controller install --env TOKEN --every 1s --yes'.split(' '), { TOKEN: SECRET });
  expect(installed).toMatchObject({ code: 0, stdout: expect.stringContaining('mg[0:2]') });
  expect(declined.stderr + installed.stderr).not.toContain(SECRET);
  await site.quick(`certs operator watcher --out ${watcher.folder}/.belt/default`);
  const { active, standby } = await healthy();
  expect((await site.quick('group ls')).stderr).toContain(`active on ${active}`);

  const manager = await named(standby[0]);
  const stored = readFileSync(`${rootOf(manager)}/opt/belt/controller/secrets`, 'utf8');
  expect(stored).toMatch(/^1\.[0-9a-f]{16}\.[\w-]+$/);
  expect(controllerMb(manager)).toBeGreaterThan(0);
  expect(controllerMb(manager)).toBeLessThanOrEqual(80);
  const worker = await named('web1');
  expect([hasController(worker), controllerMb(worker)]).toEqual([false, 0]);
});

test("replaces a worker, then its own manager, and the operator's old directory reaches both", TIMEOUT, async () => {
  renameSync(file('.belt'), file('away'));
  const { active } = await destroyAndAwaitReplacement('web1');
  await destroyAndAwaitReplacement(active);
  expect(created()).toEqual(['web1', active]);
  expect((await machines()).map(({ name }) => name).sort()).toEqual(['mg0', 'mg1', 'mg2', 'web1']);
  expect(hasController(await named(active))).toBe(true);

  renameSync(file('away'), file('.belt'));
  const listed = JSON.parse(await site.done('ls --json'));
  for (const name of ['web1', active]) {
    const { id } = await named(name);
    expect(listed).toContainEqual(expect.objectContaining({ name, id, status: 'active' }));
    const reached = await site.belt(['ssh', name, 'echo $BELT_MACHINE']);
    expect(reached.stdout.trim()).toBe(id);
    expect(reached.stderr).not.toMatch(/Pinned|first|booting/i);
  }
});

test('recreates every manager for an update, and hands over before it removes its own', TIMEOUT, async () => {
  const managers = async () => (await machines()).filter(({ name }) => name.startsWith('mg'));
  // An open log stays readable after its machine is destroyed.
  const logs = (await managers()).map((old) => ({
    name: old.name,
    log: openSync(`${rootOf(old)}/var/log/belt-controller.log`, 'r'),
  }));
  const before = created();
  // The pause keeps apply from making the update itself.
  await site.quick('group pause managers');
  declare('1gb');
  await site.quick('apply --yes');
  expect(created()).toEqual(before);
  await site.quick('group resume managers');
  await healthy(async () => (await managers()).filter(({ size }) => size === '1gb').length === 3);
  expect(created().slice(before.length).sort()).toEqual(['mg0', 'mg1', 'mg2']);
  const texts = logs.map(({ log }) => readFileSync(log, 'utf8'));
  for (const { log } of logs) closeSync(log);
  expect(texts.join('')).toMatch(/^leave mg\d/m);
  for (const [at, { name }] of logs.entries()) expect(texts[at]).not.toContain(`leave ${name}`);
});

test('changes nothing without quorum', TIMEOUT, async () => {
  const { active, standby } = await healthy();
  const [own, before] = [await named(active), created()];
  const stopped = [(await named(standby[0])).id, (await named(standby[1])).id];
  const seen = logOf(own).length;
  await driver.power(stopped, 'kill', signal);
  await driver.destroy([(await named('web1')).id], signal);
  await until('a check without quorum', 60_000, async () => /quorum/i.test(logOf(own).slice(seen)));
  expect([await named('web1'), created()]).toEqual([undefined, before]);

  await driver.power(stopped, 'start', signal);
  await healthy(async () => (await named('web1')) !== undefined);
  expect(created()).toEqual([...before, 'web1']);
});

test('leaves a demoted manager, and every manager when it is uninstalled', TIMEOUT, async () => {
  const { active } = await healthy();
  await site.done('group pause managers');
  await site.done(`swarm demote ${active} --force`);
  const demoted = await named(active);
  await until('the demoted manager has no controller', 60_000, async () => !hasController(demoted));

  await site.done('controller uninstall');
  for (const machine of await machines()) expect([hasController(machine), controllerMb(machine)]).toEqual([false, 0]);
  expect((await status(site)).controller).toBeNull();
});
