/** Confirms on real engines what `sim:lifecycle --verdicts` shows for the breakages of a node. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { eventually, ProductionCluster } from './production/cluster.ts';
import { skipReason } from './stage.ts';

/** Containers share the host's disk, so Docker gets a small one of its own. */
const SMALL_DISK = `systemctl stop docker.socket docker && cp -ax /var/lib/docker /root/docker &&
  mount -t tmpfs -o size=600m tmpfs /var/lib/docker && cp -a /root/docker/. /var/lib/docker/ &&
  systemctl reset-failed && systemctl start docker && systemctl restart belt-agent`;
const FILLER = '/var/lib/docker/filler';
const FILL = `fallocate -l $(($(df -B1 --output=avail /var/lib/docker | tail -1) - 20000000)) ${FILLER}`;

describe.skipIf(skipReason !== null)('breakages', { timeout: 900_000 }, () => {
  const cluster = new ProductionCluster();
  const isHealthy = async () => (await cluster.tried('doctor --fail-on warning')).code === 0;

  /** Waits until status has `id` as its only cause, and returns doctor's row for it. */
  async function reported(id) {
    await eventually(`status reports only ${id}`, async () => {
      const { problems } = await cluster.read('swarm status');
      const causes = problems.filter(({ cause, severity }) => cause === undefined && severity !== 'notice');
      return causes.map((one) => one.id).join() === id;
    });
    expect((await cluster.tried('swarm status')).code).toBe(id === 'docker' ? 3 : 0);
    expect((await cluster.tried('metrics')).stdout).toContain(`belt_problem{id="${id}"`);

    const { code, stdout } = await cluster.tried('doctor --fail-on warning --json');
    const row = JSON.parse(stdout).find(({ problem }) => problem === id);
    expect([code, row?.problem], stdout).toEqual([1, id]);
    return row;
  }

  async function repair(id) {
    const { next } = await reported(id);
    const { code, stderr } = await cluster.shell(next.replace(/^belt/, `"${cluster.program}" --yes`));
    expect(code, stderr).toBe(0);
    await eventually(`${next} has ended ${id}`, isHealthy);
  }

  beforeEach(({ onTestFailed }) => onTestFailed(() => cluster.printDiagnostics()));
  beforeAll(async () => {
    await cluster.belt(`cluster new --driver docker ${cluster.cluster}`);
    await cluster.belt('cluster update image=debian-13-docker');
    await cluster.belt('create 2gb mg0 node1');
    await cluster.belt('swarm init mg0');
    await cluster.belt('swarm join mg0 node1');
    await cluster.open({ s3: false });
    await eventually('the new cluster is healthy', isHealthy);
  });
  afterAll(() => cluster.close());

  test.each([
    ['node1', 'systemctl stop docker.socket docker', 'engine/node1'],
    ['mg0', 'systemctl stop docker.socket docker', 'docker'],
    ['node1', 'systemctl kill --kill-whom=main --signal=STOP docker', 'engine/node1'],
    ['mg0', 'systemctl kill --kill-whom=main --signal=STOP docker', 'docker'],
    ['node1', 'systemctl stop belt-agent', 'node/node1'],
  ])('on %s, %s is reported as %s, and the printed command repairs it', async (node, script, id) => {
    // systemd allows Docker only three starts a minute.
    await cluster.inside(node, `systemctl reset-failed && ${script}`);
    await repair(id);
  });

  test('a node that is off is reported, and the printed command starts it', async () => {
    await cluster.belt('kill node1 --yes');
    await repair('node/node1');
  });

  test('doctor names an overlay whose subnet is taken, until it is removed', async () => {
    for (const name of ['healthy', 'clash'])
      await cluster.inside('mg0', `docker network create -d overlay --subnet 10.77.0.0/24 ${name}`);
    const { stderr } = await cluster.tried('doctor');
    expect(stderr).toContain('Network clash is unusable');
    expect(stderr).not.toContain('Network healthy');

    await cluster.belt('docker network rm clash');
    expect((await cluster.tried('doctor')).stderr).not.toContain('unusable');
  });

  test.each(['node1', 'mg0'])('a full disk on %s is reported with what fills it', async (node) => {
    await cluster.inside(node, SMALL_DISK);
    await eventually('Docker runs on the small disk', isHealthy);
    await cluster.inside(node, FILL);
    // The agent measures the logs once a minute.
    await eventually('status lists the logs', async () =>
      /container logs/.test((await cluster.tried('swarm status')).stderr),
    );
    expect((await reported(`disk/${node}`)).message).toMatch(/free\): other files.*container logs/);

    await cluster.inside(node, `rm ${FILLER}`);
    await eventually('the disk has space', isHealthy);
  });

  test('starting a destroyed machine suggests its replacement', async () => {
    await cluster.destroy('node1');
    const { code, stderr } = await cluster.tried('start node1');
    expect(code).toBe(1);
    expect(stderr).toMatch(/no longer lists this machine.*belt swarm replace/s);
  });
});
