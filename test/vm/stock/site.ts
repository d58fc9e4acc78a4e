/** An operator with a project on stock servers, for tests. Its Compose file has nothing that is specific to Swarm. */
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { ZONE } from '../../domains/knot.ts';
import { startDomainRig } from '../../e2e/domain-rig.ts';
import { startMinio } from '../../e2e/minio.ts';
import { ensureOperatorFiles, ensureStockDisk } from './images.ts';
import { startOperator } from './operator.ts';
import { StockServers } from './servers.ts';

const COMPOSE = `name: shop
services:
  db:
    build: db
    volumes: [data:/data]
  web:
    build: web
    environment: { VERSION: '\${VERSION:-1}' }
    depends_on: [db]
    labels: { belt.domain: 'shop.${ZONE}:8080' }
volumes:
  data:
`;

/** `db` stores rows in its volume. PostgreSQL would double the time that a server spends on images and startups. */
const PAGES = {
  db: { rows: 'cat /data/rows', add: 'seq "$QUERY_STRING" >>/data/rows && sync && echo added' },
  web: {
    version: 'echo "$VERSION"',
    rows: 'wget -qO- http://db:8080/cgi-bin/rows',
    add: 'wget -qO- "http://db:8080/cgi-bin/add?$QUERY_STRING"',
  },
};

const DOCKERFILE = `FROM scratch
COPY busybox /bin/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY pages /www/cgi-bin
CMD ["sh", "-c", "trap 'sleep 5; exit 0' TERM; httpd -f -p 8080 -h /www & wait"]
`;

function writeProject(folder, busybox) {
  for (const [service, pages] of Object.entries(PAGES)) {
    const context = path.join(folder, service);
    mkdirSync(path.join(context, 'pages'), { recursive: true });
    copyFileSync(busybox, path.join(context, 'busybox'));
    writeFileSync(path.join(context, 'Dockerfile'), DOCKERFILE);

    for (const [name, command] of Object.entries(pages)) {
      const script = `#!/bin/sh\ncat >/dev/null\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'\n${command}\n`;
      writeFileSync(path.join(context, 'pages', name), script, { mode: 0o755 });
    }
  }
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
  async startInternet({ isCached = false } = {}) {
    const { home, env } = this.operator;
    const address = this.servers.network.operator;
    writeProject(this.folder, path.join(await ensureOperatorFiles(), 'busybox'));
    this.s3 = await startMinio(path.join(home, 'minio'), address);
    Object.assign(env, this.s3.env);
    this.rig = await startDomainRig(home, address, { env, isCached });
  }

  /** Runs a command in the project, whatever its exit code. */
  async tried(command, cwd = this.folder) {
    const startedAt = Date.now();
    const result = await this.operator.shell(command, { cwd });
    const seconds = ((Date.now() - startedAt) / 1000).toFixed(1);
    console.log(`$ ${command}   exit ${result.code} after ${seconds} s\n${result.stderr}${result.stdout}`);
    return result;
  }

  /** Returns stdout, and throws unless the command exits with 0. */
  async run(command, cwd = this.folder) {
    const { code, stdout, stderr } = await this.tried(command, cwd);
    if (code !== 0) throw new Error(`${command}: exit ${code}\n${stderr.slice(-1000)}`);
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
    const script = `journalctl -q -n 80 -u belt-agent -u belt-controller | cut -c1-250
journalctl -q -t sshd-session | grep -v pam_ | tail -15
journalctl -q -u docker -o cat | grep level=error | grep -v 'kernel parameter' | tail -15 | cut -c1-250
docker ps -a --format '{{.Names}} {{.Status}} {{.Networks}}'`;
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
