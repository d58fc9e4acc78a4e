/**
 * A resource of each kind, by the kind's name, for resource-kinds.large.ts.
 *
 * `open` and `close` start and stop its outside services.
 * `file` is its part of the cluster file, and `create` makes what a file cannot. `works` proves that it does its job
 * now. `detached` is its warning in `cluster detach`, and `remains` lists what it has outside the machines.
 */
import { mkdirSync } from 'node:fs';
import { expect } from 'vitest';
import { ZONE } from '../domains/knot.ts';
import { startFakeDns } from '../fakes/dns.ts';

export const DESTINATION = 's3://backups/kinds';

async function issueToken(cluster) {
  cluster.token = (await cluster.json('stack token ci --stack app')).token;
}

const balancerAddress = async (cluster) => (await cluster.read('lb ls'))[0].address;
const published = ({ dns }, types) => dns.records.flatMap(({ type, value }) => (types.test(type) ? value : [])).join();

export const SAMPLES = {
  'load balancers': {
    file: { load_balancers: { web: { group: 'workers', ports: [8080, 80, 443], health: { path: '/' } } } },
    works: (cluster) =>
      cluster.eventually('the balancer serves the page', async () => {
        const [{ address }] = await cluster.read('lb ls');
        return (await cluster.shell(`curl -sf -m 3 --noproxy '*' http://${address}:8080/`)).code === 0;
      }),
    detached: 'Load balancer web stays',
    remains: async (cluster) => (await cluster.shell(`docker ps -aqf name=${cluster.prefix}`)).stdout,
  },

  domains: {
    file: {},
    async open(cluster) {
      // The rig requires root, and a unit test imports this table.
      const { startDomainRig } = await import('./domain-rig.ts');
      cluster.rig = await startDomainRig(cluster.file('rig'), cluster.gateway);
      this.file.proxy = cluster.rig.settings;
    },
    close: (cluster) => cluster.rig?.stop(),
    async create(cluster) {
      const web = { build: '../app/web', image: 'belt-test-kinds-web', labels: { 'belt.domain': `shop.${ZONE}` } };
      cluster.write('site/compose.yaml', { name: 'site', services: { web } });
      await cluster.rig.knot.point('shop', await balancerAddress(cluster));
      await cluster.belt('deploy -c site/compose.yaml --healthy-for 1s');
    },
    async works(cluster) {
      await cluster.eventually(
        'the URL answers',
        async () => (await cluster.rig.fetch('shop', await balancerAddress(cluster))) === 'kinds',
      );
      expect(cluster.rig.pebble.orders()).toBe(1);
    },
    detached: 'certificates are no longer renewed',
  },

  'DNS records': {
    file: { dns: { provider: 'cloudflare', zone: ZONE } },
    async open(cluster) {
      cluster.dns = await startFakeDns('cloudflare', ZONE, cluster.gateway);
      Object.assign(cluster.env, cluster.dns.access.env);
    },
    close: (cluster) => cluster.dns?.[Symbol.dispose](),
    works: (cluster) =>
      cluster.eventually(
        'the name points at the balancer',
        async () => published(cluster, /^A$/) === (await balancerAddress(cluster)),
      ),
    beforeRestore(cluster) {
      cluster.dns.records.find(({ type }) => type === 'A').value = cluster.gateway;
    },
    // The restore cannot verify that the former cluster is gone.
    async afterRestore(cluster) {
      expect(published(cluster, /^A$/)).toBe(cluster.gateway);
      await cluster.belt(`dns take --yes shop.${ZONE}`);
    },
    detached: 'DNS records stay',
    remains: (cluster) => published(cluster, /^(A|TXT)$/),
  },

  disks: {
    async create(cluster) {
      const command = ['sh', '-c', 'echo started >>/data/starts; exec sleep 1d'];
      const deploy = { endpoint_mode: 'dnsrr' };
      const writer = { build: '../app/web', image: 'belt-test-kinds-web', command, volumes: ['data:/data'], deploy };
      const volumes = { data: { labels: { 'belt.disk': '1gb' } } };
      cluster.write('store/compose.yaml', { name: 'store', services: { writer }, volumes });
      await cluster.belt('deploy -c store/compose.yaml --healthy-for 1s');
    },
    works: (cluster) =>
      cluster.eventually('a task has the disk mounted', async () => {
        const { machine } = (await cluster.read('disk ls')).find(({ status }) => status === 'in use');
        return cluster.inside(machine, 'cat /var/lib/docker/volumes/store_data/_data/starts');
      }),
    detached: 'Disks stay attached',
    remains: async (cluster) => (await cluster.shell(`docker volume ls -qf name=${cluster.prefix}`)).stdout,
  },

  'stored logs': {
    file: { logs: { to: 's3://backups/logs' } },
    async works(cluster) {
      const key = (await cluster.read('log-store key')).key;
      cluster.logKey ??= key;
      expect(key).toBe(cluster.logKey);

      const marker = `marker-${Date.now()}`;
      const [worker] = await cluster.workers();
      await cluster.inside(
        worker,
        `printf 'MESSAGE=${marker}\\nOBJECT_SYSTEMD_UNIT=docker.service\\n' | logger --journald`,
      );
      const search = `logs ${worker} --unit engine --grep ${marker} --from s3://backups/logs`;
      await cluster.eventually('a new line is stored', async () =>
        (await cluster.tried(search)).stdout.includes(marker),
      );
    },
    detached: 'Stored logs stay',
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

  invitations: {
    // A rotation or a restore ends every invitation. A new one is only issued once the controller listens for it.
    works: async (cluster) => {
      const { id } = await cluster.json('swarm invite');
      expect(await cluster.json('swarm invitations')).toContainEqual(expect.objectContaining({ id, status: 'open' }));
    },
    detached: 'Open invitations stop working',
  },

  'prepared images': {
    file: { prepare: true },
    async works(cluster) {
      const images = await cluster.read('snapshot ls');
      expect(images).toMatchObject([{ machine: 'belt-prepared', status: 'ready' }]);
      cluster.preparedImage = images[0].id;
    },
    detached: 'Prepared images stay',
    remains: async (cluster) => (await cluster.shell(`docker images -q ${cluster.preparedImage}`)).stdout,
  },

  'deferred changes': {
    async create(cluster) {
      await cluster.belt('create 512mb stray --region gone');
      await cluster.belt('kill stray --yes');
      await cluster.belt('swarm replace --relocate gone=other --yes');
    },
    works: async (cluster) =>
      expect((await cluster.read('swarm status')).problems.map(({ id }) => id)).toContain('deferred/disks'),
    detached: 'stray-lost',
  },

  'machine settings': {
    file: { certificate_lifetime: '30d' },
    works: async (cluster) => expect((await cluster.read('plan')).waits).toEqual([]),
  },

  // The docker driver has no firewall. settings-in-effect.integration.test.ts covers the clouds.
  'firewall rules': {
    // Only existing servers have rules that stay. public-servers.large.ts covers those.
    detached: '',
    works: async (cluster) =>
      expect((await cluster.read('plan')).resources.filter(({ kind }) => kind === 'firewall')).toEqual([]),
  },

  withdrawals: {
    works: async (cluster) =>
      expect((await cluster.read('access')).holders.filter(({ status }) => status === 'withdrawn')).toEqual([]),
  },

  members: {
    file: {},
    async open(cluster) {
      mkdirSync(cluster.file('store'));
      const { recipient } = await cluster.json('cluster import');
      Object.assign(this.file, { store: cluster.file('store'), members: { admin: recipient } });
    },
    works: async (cluster) =>
      expect((await cluster.read('plan')).resources.filter(({ kind }) => kind === 'store')).toEqual([]),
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
