/** PostgreSQL from the host's Debian packages: an image, and a client that records the rows it was promised. */
import { execFile, execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';

function binaries() {
  const version = readdirSync('/usr/lib/postgresql').toSorted().at(-1);
  return { version, bin: `/usr/lib/postgresql/${version}/bin` };
}

const START = `#!/bin/sh
set -e
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  initdb --auth=trust --no-locale --no-sync >/dev/null
  echo 'host all all all trust' >>"$PGDATA/pg_hba.conf"
  echo 'create table rows (id int primary key)' | postgres --single postgres >/dev/null
fi
exec postgres -h '*' -k '' -c shared_buffers=8MB -c jit=off
`;

/** Writes a build context for a server that keeps the table `rows` in the volume at /data. `tools` are more programs. */
export function writePostgresContext(folder, tools = []) {
  const { version, bin } = binaries();
  const programs = ['postgres', 'initdb', ...tools].map((name) => `${bin}/${name}`);
  const modules = ['plpgsql', 'dict_snowball'].map((name) => `${bin}/../lib/${name}.so`);
  const libraries = execFileSync('ldd', programs, { encoding: 'utf8' }).match(/\/\S+(?= \(0x)/g);
  const root = path.join(folder, 'root');
  const data = [`/usr/share/postgresql/${version}`, '/usr/share/zoneinfo/UTC'];
  for (const file of new Set([...programs, ...modules, ...libraries, ...data]))
    cpSync(file, path.join(root, file), { recursive: true, dereference: true, filter: (one) => !/man$/.test(one) });
  mkdirSync(path.join(root, 'etc'), { recursive: true });
  writeFileSync(path.join(root, 'etc/passwd'), 'root:x:0:0::/:/bin/sh\npostgres:x:70:70::/data:/bin/sh\n');
  writeFileSync(path.join(root, 'start'), START, { mode: 0o755 });
  cpSync('/bin/busybox', path.join(root, 'bin/busybox'), { dereference: true });
  const lines = [
    'FROM scratch',
    'COPY root /',
    'RUN ["/bin/busybox", "sh", "-c", "/bin/busybox --install -s /bin && mkdir /data && chown 70:70 /data"]',
    `ENV PATH=${bin}:/bin PGDATA=/data/pg`,
    'USER 70',
    'STOPSIGNAL SIGINT',
    'CMD ["/start"]',
  ];
  writeFileSync(path.join(folder, 'Dockerfile'), lines.join('\n'));
}

/** The output of a statement, or null if the server did not confirm it. */
export function query(address, statement, port = 5432) {
  const args = ['-h', address, '-p', String(port), '-U', 'postgres', '-XAtc', statement];
  const options = { env: { PGCONNECT_TIMEOUT: '2' }, timeout: 20_000 };
  return promisify(execFile)(`${binaries().bin}/psql`, args, options).then(
    ({ stdout }) => stdout,
    () => null,
  );
}

/** Inserts rows on every address that answers, so that a second, diverging server would get rows of its own. */
export class PostgresWriter {
  acknowledged = [];
  /** When each row was acknowledged, by ID. */
  times = new Map();
  #next;
  #stopped = false;
  #running;

  constructor(addresses, firstId = 1) {
    this.#next = firstId;
    this.#running = this.#run(addresses);
  }

  async #run(addresses) {
    while (!this.#stopped) {
      for (const address of addresses) {
        const id = this.#next++;
        if ((await query(address, `insert into rows values (${id})`)) !== null) {
          this.acknowledged.push(id);
          this.times.set(id, Date.now());
        }
      }
      await new Promise((resolve) => setTimeout(resolve, 150));
    }
  }

  async stop() {
    this.#stopped = true;
    await this.#running;
  }
}
