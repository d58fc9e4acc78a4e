/** Stand-ins for the tutorial's images from Docker Hub, assembled from this host's programs. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, cpSync, realpathSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';

import { writePostgresContext } from './postgres.ts';
import { writeSiteContext } from './site-server.ts';
import { writeWebContext } from './stack-images.ts';
import { sh } from './stage.ts';

/** Like the official image, it sets the password only when it creates the database, and requires it over TCP. */
const START_POSTGRES = `#!/bin/sh
set -e
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" >/var/run/postgresql/password
  initdb --auth-local=trust --auth-host=scram-sha-256 --pwfile=/var/run/postgresql/password --no-locale --no-sync
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
fi
exec postgres -h '*' -c shared_buffers=8MB -c jit=off
`;

function writePostgres(folder) {
  writePostgresContext(folder, ['psql']);
  writeFileSync(path.join(folder, 'root/start'), START_POSTGRES);
  writeFileSync(path.join(folder, 'root/etc/group'), 'root:x:0:\npostgres:x:70:\n');
  const lines = [
    'USER 0',
    'ENV PGDATA=/var/lib/postgresql/data',
    'RUN mkdir -p $PGDATA /var/run/postgresql && chown 70:70 $PGDATA /var/run/postgresql',
    'USER 70',
  ];
  appendFileSync(path.join(folder, 'Dockerfile'), `\n${lines.join('\n')}\n`);
}

/** Builds may have no network, so npm's cache already has the application's dependency. */
function writeNode(folder) {
  writeSiteContext(folder);
  const root = path.join(folder, 'root');
  const npm = realpathSync(execFileSync('sh', ['-c', 'command -v npm'], { encoding: 'utf8' }).trim());
  cpSync(path.join(npm, '../..'), path.join(root, 'npm'), { recursive: true, dereference: true });
  cpSync('/bin/busybox', path.join(root, 'bin/busybox'), { dereference: true });
  writeFileSync(path.join(root, 'bin/npm'), '#!/bin/sh\nexec node /npm/bin/npm-cli.js "$@"\n', { mode: 0o755 });

  const run = (...args) => execFileSync('npm', args, { cwd: folder, encoding: 'utf8' }).trim();
  run('install', 'pg@8', '--prefix', folder, '--cache', path.join(root, 'cache'), '--no-audit');
  const registry = run('config', 'get', 'registry');
  const lines = [
    'FROM scratch',
    'COPY root /',
    'RUN ["/bin/busybox", "--install", "-s", "/bin"]',
    `ENV PATH=/bin:/ npm_config_offline=true npm_config_cache=/cache npm_config_registry=${registry}`,
  ];
  writeFileSync(path.join(folder, 'Dockerfile'), lines.join('\n'));
}

const WRITERS = {
  'node:26-alpine': writeNode,
  'postgres:17': writePostgres,
  'nginx:1.28': (folder) => writeWebContext(folder, 'Welcome'),
};

/** Builds the stand-ins on the engine that `env` selects, and returns their names by those of the originals. */
export async function buildTutorialImages(folder, env) {
  const names = {};
  for (const [original, write] of Object.entries(WRITERS)) {
    const name = `belt-test-tutorial-${original.split(':')[0]}`;
    write(path.join(folder, name));
    const options = { cwd: folder, env, timeoutMs: 600_000 };
    const { code, stderr } = await sh('docker', ['build', '-qt', name, name], options);
    expect(code, stderr).toBe(0);
    names[original] = name;
  }
  return names;
}
