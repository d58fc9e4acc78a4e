/** A server that already runs sshd, nginx and a Compose project with PostgreSQL. BELT_E2E_KEEP leaves it running. */
import { once } from 'node:events';
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { exits, QUICK } from './applications/kit.ts';
import { HandMadeSwarm } from './hand-made-swarm.ts';
import { query, writePostgresContext } from './postgres.ts';
import { writeWebContext } from './stack-images.ts';
import { sh, skipReason, until } from './stage.ts';

const WEB = 'belt-test-in-use-web';
const DB = 'belt-test-in-use-db';
const DEPLOY = 'deploy --healthy-for 2s';
const OLD = 'shop-db-1 shop-web-1';

const hostPort = (published, target = 80) => ({ target, published, mode: 'host' });

/** The database has an anonymous volume. The web server has a named one, and a directory of the project. */
const project = (web = {}) => ({
  name: 'shop',
  services: {
    db: { image: DB, restart: 'always', volumes: ['/data'], ports: [hostPort(5432, 5432)], deploy: QUICK },
    web: {
      image: WEB,
      restart: 'unless-stopped',
      depends_on: ['db'],
      environment: { MODE: 'production' },
      volumes: ['sessions:/www/sessions', './uploads:/www/uploads'],
      ports: [hostPort(8080)],
      deploy: QUICK,
      ...web,
    },
  },
  volumes: { sessions: {} },
});
const BROKEN = { command: ['false'] };

describe.skipIf(skipReason !== null)('a server that is in use', () => {
  let hosts;
  let user;
  let address;
  let token;

  const onServer = (script, input) => hosts.on('vps', script, input);
  const write = (content, name = 'compose.yaml') =>
    writeFileSync(path.join(user.folder, name), JSON.stringify(content));
  const page = async (port, file = '') =>
    (await sh('curl', ['-sm5', '--noproxy', '*', `http://${address}:${port}/${file}`])).stdout;
  const oldContainers = () =>
    onServer(`docker inspect -f '{{.Name}} {{.State.Status}} {{.HostConfig.RestartPolicy.Name}}' ${OLD}`);

  /** Deploys another stack with one service, and returns what belt printed. */
  function deployOther(code, service, flags = '--dry-run', more = {}) {
    write({ services: { app: { image: WEB, deploy: QUICK, ...service } }, ...more }, 'other.yaml');
    return exits(user, code, `deploy -c other.yaml --healthy-for 0 other ${flags}`);
  }

  async function withToken(command) {
    user.env.BELT_TOKEN = token;
    try {
      return await user.tried(command);
    } finally {
      delete user.env.BELT_TOKEN;
    }
  }

  async function expectData() {
    await until(
      'the database has every row',
      120_000,
      async () => (await query(address, 'select count(*) from rows')) === '30\n',
    );
    await until('the site answers', 60_000, async () => (await page(8080, 'uploads/file')) === 'upload\n');
    expect(await page(8080, 'sessions/file')).toBe('session\n');
  }

  async function expectOldProject() {
    expect(await oldContainers()).toBe('/shop-db-1 running always\n/shop-web-1 running unless-stopped');
    expect(await onServer('docker service ls -q')).toBe('');
    await onServer('docker exec shop-web-1 nc -w 5 db 5432 -e true');
    await expectData();
  }

  beforeAll(async () => {
    hosts = new HandMadeSwarm(['vps'], 'in-use-provider');
    ({ user } = hosts);
    await hosts.createHosts();
    address = hosts.addresses.vps;
    const server = hosts.provider.container('vps');

    writeWebContext(path.join(hosts.provider.folder, WEB), 'shop');
    writePostgresContext(path.join(hosts.provider.folder, DB));
    const { stdout: plugins } = await sh('docker', ['info', '-f', '{{range .ClientInfo.Plugins}}{{.Path}} {{end}}']);
    const compose = realpathSync(plugins.split(' ').find((file) => file.endsWith('docker-compose')));
    const prepared = await hosts.provider.shell(`set -e
      docker build -qt ${WEB} ${WEB}; docker build -qt ${DB} ${DB}
      docker save ${WEB} ${DB} | docker exec -i ${server} docker load
      docker cp ${compose} ${server}:/usr/bin/docker-compose`);
    expect(prepared.code, prepared.stderr).toBe(0);

    await onServer(
      `apt-get -qq update; apt-get -qq install -y --no-install-recommends nginx-light; systemctl start nginx`,
    );
    await onServer(
      'mkdir -p /srv/shop; cd /srv/shop; cat >compose.yaml; docker-compose up -d',
      JSON.stringify(project()),
    );
    await onServer('docker exec shop-web-1 sh -c "echo upload >/www/uploads/file; echo session >/www/sessions/file"');
    await until('the rows are stored', 120_000, () =>
      query(address, 'insert into rows select generate_series(1, 30) on conflict do nothing'),
    );
    mkdirSync(path.join(user.folder, 'uploads'));
    await user.belt(`swarm adopt --yes root@${address}`);
  });
  afterAll(async () => {
    if (process.env['BELT_E2E_KEEP']) return console.log(`Kept ${user.folder} and ${hosts.provider.folder}`);
    await hosts?.close();
    await sh('docker', ['image', 'rm', '--force', WEB, DB]);
  });

  test('refuses the ports of SSH, belt and Docker, even with every flag', async () => {
    await onServer('systemd-run -q -u second /usr/sbin/sshd -D -p 2222');
    const ports = ['22:80', '2222:80', '2378:80', '7946:80/udp'];
    const output = await deployOther(5, { ports }, '--dry-run --allow-conflicts --allow-data-loss');

    for (const [port, holder] of [
      ['22/tcp', 'the SSH'],
      ['2222/tcp', 'the SSH'],
      ['2378/tcp', 'belt'],
      ['7946/udp', 'Docker'],
    ])
      expect(output).toMatch(new RegExp(`port ${port}.* on vps by ${holder}`));
  });

  test('names the program or container that has a port, a volume, a path, a name or a subnet', async () => {
    const ports = await deployOther(5, { ports: ['80:80', '8080:80'] });
    expect(ports).toMatch(/port 80\/tcp.* on vps by (nginx|another program)/);
    expect(ports).toMatch(/port 8080\/tcp.* container shop-web-1 of Compose project shop/);
    await deployOther(0, { ports: ['80:80'] }, '--dry-run --allow-conflicts');

    await onServer(`mkdir /srv/db; systemd-run -q -u db -p WorkingDirectory=/srv/db sleep infinity`);
    const volumes = { volumes: { sessions: { external: true, name: 'shop_sessions' } } };
    const data = await deployOther(5, { volumes: ['sessions:/a', '/srv/shop:/b', '/srv/db:/c'] }, '--dry-run', volumes);
    expect(data).toMatch(/shop_sessions.* container shop-web-1/);
    expect(data).toMatch(/\/srv\/shop.* container shop-web-1/);
    expect(data).toMatch(/\/srv\/db.* by sleep/);

    const subnet = await onServer(`docker network inspect -f '{{(index .IPAM.Config 0).Subnet}}' shop_default`);
    const networks = { default: { name: 'shop_default', ipam: { config: [{ subnet }] } } };
    const network = await deployOther(5, {}, '--dry-run --allow-conflicts', { networks });
    expect(network).toMatch(/name of network shop_default is in use on vps/);
    expect(network).toContain(`subnet ${subnet}`);
  });

  test('plans the move, and requires a confirmation by an operator', async () => {
    write(project({ environment: { MODE: 'development' } }));
    const plan = await exits(user, 0, 'deploy --dry-run');
    expect(plan).toContain('stop Compose project shop on vps: shop-db-1, shop-web-1');
    expect(plan).toMatch(/web .*environment\.MODE changed/);

    write(project({ volumes: ['./uploads:/www/uploads'] }));
    expect(await exits(user, 5, 'deploy --yes')).toMatch(/shop-web-1 has data at \/www\/sessions/);

    write(project());
    await exits(user, 5, DEPLOY);
    const allowed = 'port=8080,port=5432,port=80,bind=/srv/shop/uploads';
    ({ token } = JSON.parse(await user.belt(`stack token ci --stack shop --allow ${allowed} --json`)));
    expect((await withToken(`${DEPLOY} --yes`)).stderr).toMatch(/token cannot take over/);
    await expectOldProject();
  });

  test('a broken first release leaves the old project running', async () => {
    write(project(BROKEN));
    expect(await exits(user, 1, `${DEPLOY} --yes`)).toContain('Compose project shop runs again on vps');
    await expectOldProject();
  });

  test('so does a broken rerun after a crash', async () => {
    const running = user.begin(`${DEPLOY} --yes`);
    await until('a service exists', 180_000, () => onServer('docker service ls -q'));
    running.kill('SIGKILL');
    await once(running, 'exit');
    expect(await oldContainers()).toBe('/shop-db-1 exited no\n/shop-web-1 exited no');
    expect((await user.tried('swarm status --json')).stdout).toContain('takeover/shop');

    expect(await exits(user, 1, `${DEPLOY} --yes`)).toContain('Compose project shop runs again on vps');
    await expectOldProject();
  });

  test('moves the project with every row and file, beside nginx and sshd', async () => {
    write(project());
    await user.belt(`${DEPLOY} --yes`);

    expect(await oldContainers()).toBe('/shop-db-1 exited no\n/shop-web-1 exited no');
    await expectData();
    expect(await page(80)).toContain('nginx');
    expect(await user.belt('exec vps -- echo reachable')).toContain('reachable');
    expect((await user.tried('swarm status --json')).stdout).not.toContain('takeover/shop');
  });

  test('a token then deploys on the same data, and gets the same check', async () => {
    write(project({ ports: [hostPort(8080), hostPort(80)] }));
    const refused = await withToken(DEPLOY);
    expect([refused.code, refused.stderr]).toEqual([5, expect.stringMatching(/port 80\/tcp.* on vps/)]);

    write(project({ environment: { MODE: 'next' } }));
    const deployed = await withToken(DEPLOY);
    expect(deployed.code, deployed.stderr).toBe(0);
    await expectData();
  });

  test('a restore works beside the stopped containers', async () => {
    await user.belt('backup create --to safe --yes');
    await onServer('rm /var/lib/docker/volumes/shop_sessions/_data/file');
    await user.belt('backup restore latest --volume shop_sessions --overwrite --yes');
    await expectData();
  });

  test('a single replica with a template in its volume is pinned, and its step gets the same data', async () => {
    const app = {
      init: true,
      volumes: ['own:/own'],
      pre_start: [{ command: ['touch', '/own/migrated'] }],
      deploy: QUICK,
    };
    await deployOther(0, app, '', { volumes: { own: { name: '{{.Service.Name}}-{{.Task.Slot}}' } } });

    expect(await user.belt('service exec other_app -- ls /own')).toBe('migrated\n');
    expect(await user.belt('docker service inspect other_app')).toContain('node.labels.belt.volume.other_app-1==true');
  });

  test('a one-off task gets the volume that a template gives its service', async () => {
    const app = { init: true, volumes: ['own:/own'], deploy: { ...QUICK, replicas: 2 } };
    await deployOther(0, app, '', { volumes: { own: { name: '{{.Service.Name}}-{{.Task.Slot}}' } } });

    await user.belt('service exec other_app.2 -- touch /own/row');
    expect(await user.belt('service run other_app.2 -- ls /own')).toBe('row\n');
  });

  test('doctor finds a second writer, which blocks no deployment', async () => {
    await onServer(`docker create --name intruder --restart always -v shop_sessions:/data ${WEB}`);
    const { stdout } = await user.tried('doctor --json');
    expect(stdout).toMatch(/shop_sessions.*container intruder, which starts again at the next boot/);
    expect(stdout).not.toMatch(/publishes port/);

    await user.belt('stack rollback shop --healthy-for 0');
  });
});
