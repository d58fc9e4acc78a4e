/** The controller on the managers of a swarm with real engines, while no operator's directory exists. */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { Session } from './session.ts';
import { sh, skipReason, until } from './stage.ts';

const MINUTES = 60_000;
const MACHINE = 'size: 1gb, image: debian-13-docker, heal: { after: 10s }';

describe.skipIf(skipReason !== null)('the controller on the managers', { timeout: 20 * MINUTES }, () => {
  const session = new Session('healer');
  const file = (name) => path.join(session.folder, name);
  const state = { prefix: '', active: '', isAway: false };

  const docker = async (...words) => (await sh('docker', words)).stdout.trim();
  const inside = (name, script) => docker('exec', state.prefix + name, 'sh', '-c', script);
  const idOf = (name) => docker('ps', '-aq', '--no-trunc', '--filter', `name=^${state.prefix}${name}$`);
  const controller = async () => JSON.parse((await session.tried('swarm status --json')).stdout).controller;
  const moveBack = () => state.isAway && renameSync(file('away'), file('.belt'));

  /** Destroys a machine, and waits until Docker on the manager `by` lists its replacement as ready. */
  async function replaced(name, by) {
    const [old, began] = [await idOf(name), Date.now()];
    const nodeId = await inside(name, "docker info --format '{{.Swarm.NodeID}}'");
    await docker('rm', '-f', '-v', old);
    try {
      await until(`${name} is replaced`, 10 * MINUTES, async () => {
        const nodes = await inside(by, "docker node ls --format '{{.ID}} {{.Status}} {{.ManagerStatus}}'");
        const count = (pattern) => nodes.match(pattern)?.length;
        return !nodes.includes(nodeId) && count(/Ready/g) === 4 && count(/Leader|Reachable/g) === 3;
      });
    } finally {
      console.log(await inside(by, 'journalctl -u belt-controller -n 30 -o cat'));
    }
    console.log(`${name} was replaced in ${Math.round((Date.now() - began) / 1000)} s`);
    expect(await idOf(name)).not.toBe(old);
  }

  afterAll(async () => {
    moveBack();
    await session.close();
  }, 5 * MINUTES);

  test('is installed, and a standby adds at most 80 MB', async () => {
    writeFileSync(
      file('belt.cluster.yml'),
      `cluster: healer
driver: docker
groups:
  managers: { role: manager, topology: 3/1, names: 'mg[0:2]', ${MACHINE} }
  web: { count: 1, names: web1, ${MACHINE} }
`,
    );
    await session.belt('cluster new healer');
    await session.belt('cluster update driver=docker docker.share_socket=true');
    await session.belt('apply --yes --timeout 15m');
    state.prefix = session.container('');
    await session.belt('controller install --yes --every 5s');
    const { active, standby } = await until('a first check', 3 * MINUTES, async () => {
      const now = await controller();
      return now.checkedAt !== null && now.problem === null && now;
    });
    state.active = active;
    const rollups = await inside(
      standby[0],
      'for p in /proc/[0-9]*; do if grep -qs belt-controller.service $p/cgroup; then cat $p/smaps_rollup; fi; done',
    );
    const mb = (pattern) => [...rollups.matchAll(pattern)].reduce((sum, [, kb]) => sum + Number(kb) / 1024, 0);
    const own = mb(/^Private_(?:Clean|Dirty):\s+(\d+)/gm);
    console.log(`standby: ${own.toFixed(0)} MB private, ${mb(/^Rss:\s+(\d+)/gm).toFixed(0)} MB resident`);
    expect(own).toBeGreaterThan(0);
    expect(own).toBeLessThanOrEqual(80);
    const [, keyLine] = readFileSync(file('.belt/healer/ssh_key'), 'utf8').split('\n').slice(1);
    expect(await inside(active, `grep -rlsF -- '${keyLine}' /opt/belt /etc /run /var/cache /var/lib/belt`)).toBe('');
    expect(await inside('web1', 'ls -d /opt/belt/controller* /etc/systemd/system/belt-controller*')).toBe('');
  });

  test('replaces a worker, and another one replaces its manager', async () => {
    renameSync(file('.belt'), file('away'));
    state.isAway = true;
    const since = String(Math.floor(Date.now() / 1000));
    await replaced('web1', state.active);
    await replaced(state.active, state.active === 'mg0' ? 'mg1' : 'mg0');
    const window = ['--since', since, '--until', String(Math.ceil(Date.now() / 1000))];
    const names = await docker('ps', '-a', '--filter', `name=^${state.prefix}`, '--format', '{{.Names}}');
    expect(names.split('\n')).toHaveLength(4);
    const events = await docker(
      'events',
      ...window,
      '--filter',
      'event=create',
      '--format',
      '{{.Actor.Attributes.name}}',
    );
    // The engine remembers only its latest events.
    const created = events.split('\n').filter((name) => name.startsWith(state.prefix));
    expect(created).toEqual([...new Set(created)]);
    await until('the new manager has the controller', 3 * MINUTES, async () => {
      return (await inside(state.active, 'systemctl is-active belt-controller')) === 'active';
    });
  });

  test("the operator's old directory lists and reaches both new machines", async () => {
    moveBack();
    state.isAway = false;
    const listed = JSON.parse(await session.belt('ls --json'));
    for (const name of ['web1', state.active]) {
      expect(listed).toContainEqual(expect.objectContaining({ name, id: await idOf(name), status: 'active' }));
      const { stdout, stderr } = await session.tried(`ssh ${name} hostname`);
      expect(stdout.trim()).toBe(name);
      expect(stderr).not.toMatch(/pinned/i);
    }
  });

  test('works after a CA rotation, leaves a demoted manager, and is uninstalled', async () => {
    await session.belt('certs rotate');
    const rotated = new Date().toISOString();
    await until('a check with the new CA', 3 * MINUTES, async () => {
      const { checkedAt, problem } = await controller();
      return checkedAt > rotated && problem === null;
    });
    const left = (name) => inside(name, 'ls -d /opt/belt/controller* /etc/systemd/system/belt-controller*');
    await session.belt('group pause managers');
    await session.belt('swarm demote mg2 --force');
    await until('mg2 has no controller', 2 * MINUTES, async () => (await left('mg2')) === '');
    await session.belt('controller uninstall');
    expect([await left('mg0'), await left('mg1'), await controller()]).toEqual(['', '', null]);
  });
});
