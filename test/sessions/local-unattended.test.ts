/** A `local` cluster without a cluster file: notifications, a removed manager, the SSH key, and a reader. */
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeEach, expect, onTestFailed, test } from 'vitest';

import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { CrashSite } from '../crash/crash.ts';
import { approveMachines, createInvitation, listInvitations, revokeInvitation } from '../../src/library.ts';

const TIMEOUT = { timeout: 400_000 };
const WAIT = { timeout: 180_000, interval: 500 };
const site = new CrashSite();
const reader = new CrashSite(site);
const notices = [];
let [beats, status] = [0, 200];
const server = createServer((request, reply) => {
  void text(request).then((body) => {
    if (request.url === '/beat') beats += 1;
    else if (status === 200) notices.push({ ...JSON.parse(body), login: request.headers.authorization });
    reply.writeHead(request.url === '/beat' ? 200 : status).end();
  });
});

const read = (file) => readFileSync(path.resolve(site.folder, file), 'utf8');
const machines = () => JSON.parse(read('.belt/default/state.json')).body.machines;
const rootOf = (name) => `${site.folder}/m/machines/${machines()[name].id}/root`;
const eventsOf = (id) => notices.filter((notice) => notice.id === id).map(({ event }) => event);
const json = async (command, from = site) => JSON.parse((await from.quick(`${command} --json`)).stdout);
const exposed = async () =>
  (await json('doctor')).filter(({ finding }) => finding === 'exposed key').map(({ next }) => next);
async function run(command, env = {}) {
  const result = await site.quick(command, env);
  expect(result, `${command}: ${result.stderr}`).toMatchObject({ code: 0 });
  return result;
}

beforeEach(() =>
  onTestFailed(() => {
    const logs = Object.keys(machines()).map((name) => `${rootOf(name)}/var/log/belt-controller.log`);
    console.log(notices, logs.filter(existsSync).map(read).join('\n'));
  }),
);
afterAll(async () => {
  await site.end();
  reader.remove();
  server.close();
});

test('the managers send a test, and no output has the URL', TIMEOUT, async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${server.address().port}`;
  const env = {
    BELT_NOTIFY_WEBHOOK: `http://ops:hunter2@${host}/s3cret-path`,
    BELT_NOTIFY_HEARTBEAT: `http://${host}/beat`,
  };
  await site.done('create 512mb mg[0:2] node1');
  await site.done('swarm form 3/1 mg[0:2]');
  await site.done('swarm join mg0 node1');
  expect((await site.quick('notify enable')).code).toBe(2);
  const declined = await site.quick(
    `controller install --no-heal --env TOKEN=hunter2 --hook ${env.BELT_NOTIFY_WEBHOOK}`,
    env,
  );
  expect([declined.code, declined.stderr]).toEqual([5, expect.stringContaining('The webhook URL')]);
  expect((await site.belt('controller install --no-heal --every 2s --yes'.split(' '), env)).code).toBe(0);
  status = 503;
  const failed = await site.quick('notify enable', env);
  expect([failed.code, failed.stderr]).toEqual([1, expect.stringContaining('HTTP status 503')]);
  status = 200;
  await run('notify test');
  expect(JSON.parse((await site.quick('controller status --json')).stdout)).toMatchObject({ heals: false });
  expect((await run('controller logs --tail 1')).stdout.trim().split('\n')).toEqual([expect.stringMatching(/\w/)]);
  expect(notices).toContainEqual(expect.objectContaining({ event: 'test', login: `Basic ${btoa('ops:hunter2')}` }));
  expect(declined.stderr + failed.stderr).not.toMatch(/hunter2|s3cret/);
});

test('a new URL and a new CA reach the running controller', TIMEOUT, async () => {
  // Each process of the controller has a folder of its own.
  const processes = () => ['mg0', 'mg1', 'mg2'].map((name) => readdirSync(`${rootOf(name)}/run/belt-controller`));
  const before = processes();

  await run('notify enable --yes', { BELT_NOTIFY_WEBHOOK: `http://new:word@127.0.0.1:${server.address().port}/new` });
  expect(notices.findLast(({ event }) => event === 'test').login).toBe(`Basic ${btoa('new:word')}`);

  const place = { folder: site.folder, env: site.env };
  const issued = await createInvitation(place, { uses: 2 });
  expect(issued).toMatchObject({ requiresApproval: true, cloudInit: expect.stringContaining('BELT_INVITATION=') });
  await expect(approveMachines(place, { names: 'absent' })).rejects.toMatchObject({ code: 'unknown_machine' });
  const { id } = await json('swarm invite');
  await revokeInvitation(place, { id: issued.id });
  expect(await listInvitations(place)).toMatchObject([{ status: 'revoked' }, { id, status: 'open' }]);

  const { stderr } = await run('certs rotate');
  expect(stderr).not.toContain('Failed');
  expect(stderr).toContain(`ends invitation ${id}`);
  expect(await json('swarm invitations')).toMatchObject([{ id: issued.id }, { id, status: 'revoked' }]);
  await run('notify test');
  expect(processes()).toEqual(before);
  await run(`certs operator viewer --role reader --out ${reader.folder}/.belt/default`);
});

test('lost quorum stops the heartbeat, and an earlier problem is still notified once', TIMEOUT, async () => {
  await run('kill node1 --yes');
  await expect
    .poll(() => json('notify ls'), WAIT)
    .toContainEqual(expect.objectContaining({ id: 'node/node1', status: 'notified' }));
  const { controller, problems } = await json('swarm status');
  expect(problems).toContainEqual(expect.objectContaining({ id: 'node/node1', commands: ['belt recover'] }));
  expect((await reader.quick('metrics')).stdout).toContain('belt_problem{id="node/node1",severity="warning"} 1');

  const { active, standby } = controller;
  await run(`kill ${active} ${standby[0]} --force --yes`);
  await expect.poll(() => eventsOf('quorum').at(-1), WAIT).toBe('problem');
  const before = beats;
  expect((await site.quick('swarm status')).code).toBe(5);
  expect(beats).toBe(before);
  await run(`start ${active} ${standby[0]} node1`);
  await expect.poll(() => eventsOf('node/node1'), WAIT).toEqual(['problem', 'resolved']);
  await expect.poll(() => [eventsOf('quorum').at(-1), beats > before], WAIT).toEqual(['resolved', true]);
});

test('the controller updates the personal keys of a machine that was off', TIMEOUT, async () => {
  const [former, next] = ['former', 'next'].map((name) => generateSshKeyPair(name).publicKey);
  const update = (keys) => site.belt(['cluster', 'update', `ssh_keys=${JSON.stringify(keys)}`]);
  const authorized = () => read(`${rootOf('node1')}/.ssh/authorized_keys`);
  expect(await update([former])).toMatchObject({ code: 0 });

  await run('kill node1 --yes');
  expect(await update([next])).toMatchObject({ code: 3 });
  await run('start node1');
  await expect.poll(() => [former, next].map((key) => authorized().includes(key)), WAIT).toEqual([false, true]);

  const { code, stderr } = await update([]);
  expect([code, authorized().includes(next)], stderr).toEqual([0, false]);
});

test('a manager that was removed while it was off loses its access', TIMEOUT, async () => {
  await run('kill mg1 --force --yes');
  expect((await run('swarm remove mg1 --force --yes')).stderr).toContain('may still have the CA key, the SSH key');
  expect(await exposed()).toEqual(['belt certs rotate', 'belt ssh-key rotate']);
  expect((await site.quick('ssh-key rotate')).code).toBe(3);
  expect(await exposed()).toEqual(['belt certs rotate', 'belt ssh-key rotate']);

  await run('start mg1');
  await expect.poll(() => existsSync(`${rootOf('mg1')}/opt/belt/controller`), WAIT).toBe(false);
  const certificates = (await json('certs ls')).filter(({ name }) => name === 'controller.mg1');
  expect(certificates.filter(({ caDropped, revokedAt }) => !(caDropped || revokedAt))).toEqual([]);
});

test('the SSH key is replaced everywhere, and the controller keeps its webhook', TIMEOUT, async () => {
  const before = read('.belt/default/ssh_key.pub');
  await site.done('ssh-key rotate');
  const after = read('.belt/default/ssh_key.pub');
  expect(after).not.toBe(before);
  for (const name of Object.keys(machines())) expect(read(`${rootOf(name)}/.ssh/authorized_keys`)).toBe(after);
  expect(await exposed()).toEqual(['belt certs rotate']);
  await run('notify test');
  await run('rm mg1 --force --yes');
  expect(await exposed()).toEqual([]);
});

test('a reader follows managers that it has no record of', TIMEOUT, async () => {
  await run('controller uninstall');
  expect((await site.quick('controller status')).stderr).toContain('next: belt controller install --no-heal');
  // mg3 takes the first free address, so the new mg1 gets another one.
  await site.done('create 512mb mg3');
  await site.done('create 512mb mg1');
  await site.done('swarm join mg0 mg1 mg3');
  await site.done('swarm promote mg1 mg3 --force');
  await site.done('swarm demote mg2 --force');
  const { stdout } = await reader.quick('metrics');
  expect(stdout.match(/^belt_manager_up.*$/gm).map((line) => line.at(-1))).toEqual(['1', '1', '1']);
  expect(await json('swarm status', reader)).toMatchObject({ reachable: 3 });
});
