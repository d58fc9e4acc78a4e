/**
 * A resource of each kind, by the kind's name, for resource-kinds.large.ts.
 *
 * `file` is its part of the cluster file, and `create` makes what a file cannot. `works` proves that it does its job
 * now. `detached` is its warning in `cluster detach`, and `remains` lists what it has outside the machines.
 */
import { expect } from 'vitest';

export const DESTINATION = 's3://backups/kinds';

async function issueToken(cluster) {
  cluster.token = (await cluster.json('stack token ci --stack app')).token;
}

export const SAMPLES = {
  'load balancers': {
    file: { load_balancers: { web: { group: 'workers', ports: [80], health: { path: '/' } } } },
    works: (cluster) =>
      cluster.eventually('the balancer serves the page', async () => {
        const [{ address }] = await cluster.read('lb ls');
        return (await cluster.shell(`curl -sf -m 3 --noproxy '*' http://${address}/`)).code === 0;
      }),
    detached: 'Load balancer web stays',
    remains: async (cluster) => (await cluster.shell(`docker ps -aqf name=${cluster.prefix}`)).stdout,
  },

  'backup schedules': {
    file: { backup: { to: DESTINATION, every: '1m' } },
    works: (cluster) => {
      const since = Date.now();
      return cluster.eventually('a new complete backup', async () => {
        const [{ status, takenAt }] = await cluster.read('backup ls');
        return status === 'complete' && Date.parse(takenAt) > since;
      });
    },
    detached: 'Scheduled backups end',
  },

  notifications: {
    file: { notify: { format: 'json' } },
    works: async (cluster) => {
      cluster.received.length = 0;
      await cluster.belt('notify test');
      expect(cluster.received.join()).toMatch(/test/i);
    },
    detached: 'Notifications and the heartbeat end',
  },

  'deploy tokens': {
    create: issueToken,
    // A rotation ends every token on purpose.
    afterRotation: issueToken,
    works: async (cluster) => {
      expect(await cluster.json('stack token')).toMatchObject([{ name: 'ci', stacks: ['app'] }]);
      expect(await cluster.withToken('stack ls')).toMatchObject({ code: 0, stdout: expect.stringContaining('app') });
    },
    detached: 'Deploy token ci stops working',
  },
};
