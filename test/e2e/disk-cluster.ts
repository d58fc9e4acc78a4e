/** One manager and two workers, with PostgreSQL on a loop device. BELT_E2E_KEEP=DIR keeps the cluster. */
import { existsSync } from 'node:fs';
import { expect } from 'vitest';

import { PostgresWriter, query, writePostgresContext } from './postgres.ts';
import { eventually, ProductionCluster } from './production/cluster.ts';

export class DiskCluster extends ProductionCluster {
  /** Every row that the database has acknowledged. */
  rows = [];
  databaseImage = 'belt-test-disk-db';

  declareGroups(workers = {}) {
    const heal = { after: '1h', budget: '9/1h', breaker: '100%' };
    const groups = {
      managers: { role: 'manager', topology: '1/1', regions: ['b'], size: '2gb', names: 'mg[0:9]' },
      workers: { count: 2, regions: ['a'], size: '1gb', names: 'node[1:9]', heal, ...workers },
    };
    const settings = { driver: 'docker', image: 'debian-13-docker', disk_failover: '10s' };
    this.write('belt.cluster.yml', { cluster: this.cluster, ...settings, groups });
  }

  async open() {
    if (existsSync(this.file(`.belt/${this.cluster}`))) return;

    this.declareGroups();
    writePostgresContext(this.file('shop'));
    this.write('shop/root/etc/cluster', this.cluster);
    await this.belt(`cluster new --driver docker ${this.cluster}`);
    await this.belt('cluster update docker.share_socket=true');
    await this.belt('apply --yes');
  }

  async close() {
    if (process.env['BELT_E2E_KEEP']) return;
    await this.tried(`cluster rm --yes --force --disks remove ${this.cluster}`);
    await super.close();
  }

  /** Writes the Compose file, and returns the command that deploys it. */
  declare(size, deploy = {}) {
    const db = {
      build: '.',
      image: this.databaseImage,
      ports: [{ target: 5432, published: 5432, mode: 'host' }],
      volumes: ['data:/data'],
      deploy: { endpoint_mode: 'dnsrr', ...deploy },
    };
    const data = size === null ? {} : { labels: { 'belt.disk': size } };
    this.write('shop/compose.yaml', { name: 'shop', services: { db }, volumes: { data } });
    return 'deploy -c shop/compose.yaml --healthy-for 1s --yes';
  }

  disk = async () => (await this.read('disk ls')).find(({ status }) => status === 'in use');
  otherWorker = async (name) => (await this.workers()).find((one) => one !== name);
  address = async (name) => (await this.tried(`ip ${name}`)).stdout.trim();

  /** Waits until the database answers on `node`, and checks that it has every acknowledged row. */
  async expectRows(node) {
    const address = await this.address(node ?? (await this.disk()).machine);
    const expected = [...this.rows];
    const answer = await eventually('the database answers', () => query(address, 'select 0 union select id from rows'));

    const stored = new Set(answer.split('\n').map(Number));
    expect(expected.filter((id) => !stored.has(id))).toEqual([]);
    return stored;
  }

  /** Runs `act` while a client writes to whichever worker answers. */
  async withWrites(act = () => undefined) {
    const addresses = await Promise.all((await this.workers()).map(this.address));
    const writer = new PostgresWriter(addresses, Date.now() % 1e9);
    try {
      await eventually('the first rows', () => writer.acknowledged.length > 2);
      await act();
    } finally {
      await writer.stop();
      this.rows.push(...writer.acknowledged);
    }
  }
}
