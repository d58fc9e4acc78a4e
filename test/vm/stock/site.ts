/** An operator with a project on stock servers, for tests. Its Compose file has nothing that is specific to Swarm. */
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { ZONE } from '../../domains/knot.ts';
import { startDomainRig } from '../../e2e/domain-rig.ts';
import { startMinio } from '../../e2e/minio.ts';
import { writePostgresContext } from '../../e2e/postgres.ts';
import { ensureStockDisk } from './images.ts';
import { startOperator } from './operator.ts';
import { StockServers } from './servers.ts';

const COMPOSE = `name: shop
services:
  db:
    build: db
    volumes: [data:/data]
    healthcheck: { test: [CMD, pg_isready, -h, 127.0.0.1], interval: 5s, timeout: 20s, start_period: 3m }
  web:
    build: web
    environment: { VERSION: '\${VERSION:-1}' }
    depends_on: { db: { condition: service_healthy } }
    labels: { belt.domain: 'shop.${ZONE}:8080' }
volumes:
  data:
`;

const PAGES = {
  version: 'echo "$VERSION"',
  rows: `psql -h db -U postgres -XAtc 'select id from rows order by id'`,
  add: `psql -h db -U postgres -XAtc "insert into rows select generate_series(1, $QUERY_STRING)"`,
};

function writeProject(folder) {
  writePostgresContext(path.join(folder, 'db'), ['pg_isready']);

  const web = path.join(folder, 'web');
  writePostgresContext(web, ['psql']);
  mkdirSync(path.join(web, 'root/www/cgi-bin'), { recursive: true });
  for (const [name, command] of Object.entries(PAGES)) {
    const script = `#!/bin/sh\ncat >/dev/null\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'\n${command}\n`;
    writeFileSync(path.join(web, 'root/www/cgi-bin', name), script, { mode: 0o755 });
  }
  const serve = "trap 'sleep 5; exit 0' TERM; httpd -f -p 8080 -h /www & wait";
  appendFileSync(path.join(web, 'Dockerfile'), `\nSTOPSIGNAL SIGTERM\nCMD ${JSON.stringify(['sh', '-c', serve])}\n`);
  writeFileSync(path.join(folder, 'compose.yaml'), COMPOSE);
}

export class StockSite {
  operator;
  servers;
  rig;
  s3;
  /** The project's directory, in which commands run. */
  folder;

  /** Starts no server yet. */
  async open() {
    const disk = await ensureStockDisk();
    this.operator = await startOperator();
    this.servers = new StockServers(disk, this.operator.keyFile);
    await this.servers.open();
    this.folder = path.join(this.operator.home, 'shop');
    mkdirSync(this.folder);
  }

  /** Writes the project, and starts DNS, a certificate authority and an S3 store on the operator's address. */
  async startInternet() {
    const { home, env } = this.operator;
    const address = this.servers.network.operator;
    writeProject(this.folder);
    this.s3 = await startMinio(path.join(home, 'minio'), address);
    Object.assign(env, this.s3.env);
    this.rig = await startDomainRig(home, address, { env });
  }

  /** Runs a command in the project, whatever its exit code. */
  async tried(command, cwd = this.folder) {
    const startedAt = Date.now();
    const result = await this.operator.shell(command, { cwd });
    const seconds = Math.round((Date.now() - startedAt) / 1000);
    console.log(`$ ${command}   exit ${result.code} after ${seconds} s\n${result.stderr}${result.stdout}`);
    return result;
  }

  /** Returns stdout, and throws unless the command exits with 0. */
  async run(command, cwd = this.folder) {
    const { code, stdout, stderr } = await this.tried(command, cwd);
    if (code !== 0) throw new Error(`${command}: exit ${code}\n${stderr}`);
    return stdout;
  }

  /** The server's log lines of the operator's logins while `act` runs. */
  async loginsDuring(at, act) {
    const read = async () =>
      (await this.servers.run(at, 'journalctl --sync; journalctl -q -t sshd-session'))
        .split('\n')
        .filter((line) => line.includes(`Accepted publickey for admin from ${this.servers.network.operator} `));
    const before = await read();
    await act();
    return (await read()).slice(before.length);
  }

  async printLogs(at) {
    const script =
      'journalctl -q -n 80 -u belt-agent -u belt-controller | cut -c1-250; journalctl -q -t sshd-session | grep -v pam_ | tail -30; docker ps -a';
    console.log(
      await this.servers.run(at, script).catch((error) => `${error}\n${this.servers.console(at).slice(-3000)}`),
    );
  }

  async close() {
    await this.rig?.stop();
    await this.s3?.stop();
    await this.servers?.close();
    await this.operator?.close();
  }
}
