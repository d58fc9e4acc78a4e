/** The controller on the managers, which stays installed until the cluster is lost. */
import { expect, test } from 'vitest';

import { databaseNode, expectPages, withWrites } from './clients.ts';
import { eventually, MANAGERS } from './cluster.ts';

/** Waits until all managers run the controller, and it reports a new check without a problem. Returns its status. */
export function awaitCheck(cluster) {
  const since = Date.now();
  return eventually('a check of the controller', async () => {
    const { controller: status } = await cluster.read('swarm status');
    return new Date(status.checkedAt) > since && status.problem === null && status.standby.length === 2 && status;
  });
}

export function controller(cluster) {
  test('controller install starts a controller on every manager', async () => {
    await cluster.belt('controller install --yes --every 8s');
    const { active, standby } = await awaitCheck(cluster);
    expect([active, ...standby].sort()).toEqual(MANAGERS);
  });

  test('a destroyed worker is replaced, gets its image from the managers and joins the balancer', async () => {
    const home = await databaseNode(cluster);
    const lost = (await cluster.nodes()).find(({ name, role }) => role === 'worker' && name !== home);
    await withWrites(cluster, async () => {
      await cluster.destroy(lost.name);
      await eventually(`${lost.name} is replaced`, async () => {
        const nodes = await cluster.inside('mg0', "docker node ls --format '{{.ID}} {{.Status}}'");
        return !nodes.includes(lost.dockerId) && nodes.match(/Ready/g).length === 5;
      });
    });
    await awaitCheck(cluster);
    await eventually('the balancer has the new worker', async () => {
      const [{ members }] = await cluster.json('lb ls');
      return members.length === 2 && members.every(({ name }) => name !== null);
    });
    expect(await cluster.apply()).not.toMatch(/create|destroy/);
    expect((await cluster.json('ls')).map(({ status }) => status)).toEqual(Array(5).fill('active'));
    await expectPages(cluster);
  });
}
