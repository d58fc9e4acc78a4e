/** A project that is set up for `docker compose up`, from its first deployment to a restore on another stock server. */
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { releasedProgram } from '../release/released-agent.ts';
import { ensureOperatorFiles } from '../vm/stock/images.ts';
import { StockSite } from '../vm/stock/site.ts';
import { writePostgresContext } from './postgres.ts';
import { skipReason, until } from './stage.ts';

const DEPLOY = 'belt deploy --healthy-for 1s';
const GIT = 'git -c user.name=a -c user.email=a@b.invalid';

const FILES = {
  'compose.yaml': `name: shop
services:
  db:
    build: db
    environment: { POSTGRES_PASSWORD: '\${PASSWORD:?}' }
    volumes: [data:/data]
  web: &app
    build: app
    init: true
    env_file: .env
    depends_on: [db]
  worker:
    <<: *app
    command: [sleep, '9999d']
    secrets: [password]
secrets:
  password: { environment: PASSWORD }
volumes:
  data:
`,
  'compose.override.yaml': `services:
  db: { ports: ['5432:5432'] }
  web: { environment: { MODE: development } }
`,
  'app/Dockerfile': `FROM scratch
COPY busybox /bin/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY . /app
CMD ["httpd", "-f", "-h", "/app"]
`,
  'app/code': 'first',
  '.gitignore': '.env*\n',
  '.env': 'PASSWORD=dev\nMODE=development\nDEBUG=1\n',
  '.env.production': "PASSWORD='live $ecret'\nMODE=production\n",
};

describe.skipIf(skipReason !== null)('a Compose project with a development setup', () => {
  const site = new StockSite();
  /** The number of the server that has the stack. */
  let at = 0;
  let colleague;

  const write = (name, text, folder = site.folder) => writeFileSync(path.join(folder, name), text);
  const inside = (service, script) =>
    site.servers.run(at, `docker exec $(docker ps -qlf name=${service}) /bin/sh -c '${script}'`);
  const tasks = () => site.servers.run(at, 'docker ps -q | sort');
  const commit = (code, folder = site.folder) =>
    site.run(`printf ${code} >app/code; ${GIT} commit -qam ${code}`, folder);

  async function expectRunning(stack, code, password, mode) {
    for (const service of ['web', 'worker'])
      expect(await inside(`${stack}_${service}`, 'echo "$(cat /app/code)|$PASSWORD|$MODE|$DEBUG"')).toBe(
        `${code}|${password}|${mode}|`,
      );
    expect(await inside(`${stack}_worker`, 'cat /run/secrets/password')).toBe(password);
    expect(await inside(`${stack}_db`, 'echo "$POSTGRES_PASSWORD"')).toBe(password);
    expect(await site.servers.run(at, 'docker service ls --format {{.Ports}}')).toBe('');
  }
  const expectProduction = (code) => expectRunning('shop', code, 'live $ecret', 'production');

  beforeAll(async () => {
    await site.open();
    await site.servers.start(0);
    colleague = path.join(site.operator.home, 'checkout');

    mkdirSync(path.join(site.folder, 'app'));
    for (const [name, text] of Object.entries(FILES)) write(name, text);
    copyFileSync(path.join(await ensureOperatorFiles(), 'busybox'), path.join(site.folder, 'app/busybox'));
    writePostgresContext(path.join(site.folder, 'db'));
    await site.run(`belt swarm adopt admin@${site.servers.addressOf(0)} --yes`);
    await site.run(`git init -q && git add . && ${GIT} commit -qm first`);
  });
  afterAll(() => site.close());

  test('requires an answer about the override file, and shows the public port', async () => {
    await site.run('docker compose build -q');
    expect(await site.tried('belt deploy --yes')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('--no-override'),
    });

    const stdout = await site.run('belt deploy --dry-run --override');
    expect(stdout).toMatch(/shop, from compose\.yaml, compose\.override\.yaml, \.env.*Port 5432\/tcp becomes public/s);
  });

  test("deploys with production's variables, after one answer", async () => {
    await site.run('belt stack env import .env.production');
    expect(await site.run('belt stack env ls')).not.toContain('live');

    const screen = path.join(site.operator.home, 'screen');
    const pressEnterAt = (prompt) => `timeout 300 sh -c 'until grep -qs ${prompt} ${screen}; do sleep 1; done'; echo`;
    const keys = pressEnterAt('y/N');
    const terminal = `(${keys}) | script -qfec 'stty cols 120; ${DEPLOY} --progress none' ${screen}`;
    expect(await site.run(terminal)).toMatch(/Deploy it\s+too\?/);
    await expectProduction('first');
  });

  test('deploys an edit, and restarts nothing without one', async () => {
    await commit('second');
    expect(await site.tried(DEPLOY)).toMatchObject({ code: 0, stderr: expect.not.stringContaining('warning') });
    await expectProduction('second');

    const before = await tasks();
    expect(await site.run(DEPLOY)).toContain('up to date');
    expect(await tasks()).toBe(before);

    write('app/code', 'unfinished');
    expect(await site.run(`${DEPLOY} --no-build`)).toMatch(/is unchanged.*not rebuilt/);
    await site.run('git checkout -q app');
  });

  test('adds staging with its own variables', async () => {
    await site.run('printf staged | belt stack env set --stack staging MODE=staging PASSWORD=-');
    await site.run(`${DEPLOY} staging --no-override`);
    await expectRunning('staging', 'second', 'staged', 'staging');
    await expectProduction('second');

    await site.run('belt stack rm staging --yes');
    expect(await site.run('belt stack env ls --stack staging --show-values')).toContain('staged');
  });

  test("gives the same result from a colleague's checkout, and with a token", async () => {
    await site.run(
      `git clone -q . ${colleague}; ssh-keyscan -t ed25519 ${site.servers.addressOf(0)} >~/.ssh/known_hosts`,
    );
    const issued = (await site.run('belt stack token ci --stack shop')).trim();
    const token = `BELT_SSH_PROXY=admin@${site.servers.addressOf(0)} BELT_TOKEN=${issued}`;
    await commit('third', colleague);
    await site.run(`${token} ${DEPLOY}`, colleague);
    await expectProduction('third');

    for (const command of ['ls --stack staging', 'set MODE=token'])
      expect((await site.tried(`${token} belt stack env ${command}`, colleague)).stderr).toContain('deploy token');

    write('.env', 'PASSWORD=hers\nDEBUG=1\n', colleague);
    await commit('fourth', colleague);
    await site.run(`${DEPLOY} --cluster ${site.folder}/.belt/default`, colleague);
    await expectProduction('fourth');

    const history = JSON.parse(await site.run('belt stack history --json'));
    expect(history.at(-1).commit).toBe((await site.run('git rev-parse HEAD', colleague)).trim());
  });

  test('rolls back', async () => {
    await site.run('belt stack rollback --healthy-for 1s');
    await expectProduction('third');
  });

  test('refuses to lose a variable that only an env file had', async () => {
    write('once.env', 'REGION=eu');
    await site.run(`${DEPLOY} --env-file once.env`);

    const lost = await site.tried(DEPLOY);
    expect(lost).toMatchObject({ code: 5, stderr: expect.stringMatching(/never stored: REGION.*env import/s) });
    await site.run('belt stack env unset REGION');
    expect((await site.tried(DEPLOY)).stderr).toMatch(/Variables changed since release \d+: REGION/);
    await expectProduction('second');
  });

  test('has its variables and answers after a restore on a new server', async () => {
    const backups = path.join(site.operator.home, 'backups');
    await site.run(`belt backup create --to ${backups} --yes`);
    await site.servers.destroy(0);
    at = 1;
    await site.servers.start(1);

    const key = path.join(site.folder, '.belt/default/backup.key');
    const onto = `--onto admin@${site.servers.addressOf(1)}`;
    await site.run(
      `belt backup restore --from ${backups} --identity ${key} ${onto} --allow-data-loss --yes`,
      colleague,
    );
    await until('the services run', 120_000, async () => (await tasks()).split('\n').length === 3);
    await expectProduction('second');

    await commit('fifth', colleague);
    await site.run(DEPLOY, colleague);
    await expectProduction('fifth');
  });

  test("belt 0.5.0 refuses to deploy the stack from a checkout's .env", async () => {
    // That release's tunnel does not reach a server behind NAT, so it gets a direct connection.
    const { network } = site.servers;
    await network.admit(['2376/tcp', '2378/tcp'], network.operator);
    await site.servers.run(at, `ufw prepend allow from ${network.operator}`);
    await site.run('belt cluster update ssh_proxy=', colleague);
    const released = await releasedProgram(site.operator.home, '73b2d3bc');

    expect((await site.tried(`${released} deploy --yes`, colleague)).stderr).toContain('belt-release-shop-0');
    await expectProduction('fifth');
  });
});
