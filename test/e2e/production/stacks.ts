/** An application from its Compose file through updates, failures and new nodes. It starts without workers. */
import { afterAll, expect, test } from 'vitest';

import { nightlyTest } from '../../nightly.ts';
import { writeWebContext } from '../stack-images.ts';
import { noMesh, sh, until } from '../stage.ts';

const IMAGE = 'belt-test-web';
const IDLE = ['sh', '-c', "trap 'exit 0' TERM; sleep 9999 & wait"];
const QUICK = { restart_policy: { delay: '1s' } };
const PORT = { target: 80, published: 8080, mode: noMesh === null ? 'ingress' : 'host' };
const DEPLOY = 'deploy --healthy-for 2s';

const shop = (web = {}) => ({
  name: 'shop',
  services: {
    web: {
      build: 'web',
      image: IMAGE,
      ports: [PORT],
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
      healthcheck: { test: 'wget -qO- localhost/', interval: '1s' },
      volumes: ['./motd.txt:/www/motd.txt:ro'],
      deploy: { update_config: { order: 'start-first' } },
      ...web,
    },
    db: {
      image: IMAGE,
      command: IDLE,
      environment: { GREETING: '${GREETING}', PRICE: '$$5' },
      secrets: ['password'],
      volumes: ['data:/data'],
    },
    migrate: { image: IMAGE, command: ['true'] },
  },
  volumes: { data: {} },
  secrets: { password: { file: 'password.txt' } },
});

export function stacks(cluster) {
  const { write, json } = cluster;
  const tasks = async () => Object.fromEntries((await json('stack ps shop')).map((task) => [task.service, task]));
  const changesOf = ({ changes }) => Object.fromEntries(changes.map(({ service, change }) => [service, change]));
  const inDb = (script) => cluster.belt(`service exec shop_db -- sh -c '${script}' </dev/null`);
  const webAddress = async () => (await cluster.belt(`ip ${(await tasks()).shop_web.node}`)).trim();
  const page = async (file = '', address = webAddress()) => {
    const url = `http://${await address}:8080/${file}`;
    return (await fetch(url, { signal: AbortSignal.timeout(5_000), headers: { connection: 'close' } })).text();
  };

  async function fails(command) {
    const { code, stderr } = await cluster.tried(command);
    console.log(stderr);
    expect(code, stderr).toBe(1);
    return stderr;
  }

  afterAll(() => sh('docker', ['image', 'rm', '-f', IMAGE]));

  test('a Compose project is built, uploaded and deployed in one command', async () => {
    writeWebContext(cluster.file('web'), 'one');
    write('compose.yaml', shop());
    write('.env', 'GREETING="hello there"\n');
    write('password.txt', 'first-password');
    write('motd.txt', 'welcome');
    expect(changesOf(await json('deploy --dry-run'))).toEqual({ web: 'create', db: 'create', migrate: 'create' });
    expect(await json('stack ls')).toEqual([]);
    expect(await cluster.belt(`${DEPLOY} --build`)).toMatch(/Deployed release 1 of stack shop.*\n.*web: .*8080/);
    expect(await until('the page', 30_000, page)).toBe('one');
    expect(await page('motd.txt')).toBe('welcome');
    expect(await inDb('echo kept >/data/row; echo $GREETING $PRICE $(cat /run/secrets/password)')).toBe(
      'hello there $5 first-password\n',
    );
    expect(await json('image ls')).toMatchObject([{ name: IMAGE, status: 'in use', managers: { length: 3 } }]);

    const logOptions = "docker inspect -f '{{.HostConfig.LogConfig.Config}}' $(docker ps -qf name=shop_db)";
    expect(await cluster.inside((await tasks()).shop_db.node, logOptions)).toContain('max-size:20m');
  });

  test('a deployment without changes restarts no task and adds no release', async () => {
    const before = await tasks();
    const deployed = await json('deploy');
    expect([deployed.release, changesOf(deployed)]).toEqual([
      1,
      { web: 'unchanged', db: 'unchanged', migrate: 'unchanged' },
    ]);
    expect(await tasks()).toEqual(before);
  });

  test('a changed secret restarts its service on the same node, and its value is printed and recorded nowhere', async () => {
    const before = await tasks();
    write('password.txt', 'second-password');
    const { stdout, stderr, code } = await cluster.tried(`${DEPLOY} --debug`);
    expect([code, stdout], stderr).toEqual([0, expect.stringMatching(/db +update +secrets changed \(password\)/)]);
    expect(await inDb('cat /run/secrets/password /data/row')).toBe('second-passwordkept\n');
    expect(await tasks()).toMatchObject({
      shop_web: before.shop_web,
      shop_migrate: before.shop_migrate,
      shop_db: { node: before.shop_db.node },
    });
    const record = await cluster.docker(
      'mg0',
      "config inspect belt-release-shop-2 --format '{{json .Spec.Data}}' | tr -d '\"' | base64 -d | gunzip",
    );
    expect(record).toContain('shop_password_');
    for (const text of [stdout, stderr, record, await cluster.belt('stack config')])
      expect(text).not.toMatch(/second-password|c2Vjb25kLXBhc3N3b3Jk/);
  });

  test('a broken image is rolled back with its cause, and no request fails', async () => {
    const answers = [];
    const address = await webAddress();
    let isOver = false;
    const client = (async () => {
      while (!isOver) {
        answers.push(await page('', address).catch(String));
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    })();
    write('compose.yaml', shop({ command: ['sh', '-c', 'echo missing DATABASE_URL >&2; exit 7'] }));
    const stderr = await fails(DEPLOY).finally(() => (isOver = true));
    await client;
    expect(stderr).toMatch(/Service web .*exited with code 7.*missing DATABASE_URL.*Rolled back to release 2/s);
    expect([answers.length > 10, [...new Set(answers)]]).toEqual([true, ['one']]);
    write('compose.yaml', shop());
    expect(await json('deploy')).toMatchObject({ release: 2 });
  });

  nightlyTest('each kind of failure is reported with its real cause', async () => {
    const failing = (services) =>
      write('bad.yaml', {
        services: Object.fromEntries(
          Object.entries(services).map(([name, own]) => [name, { image: IMAGE, command: IDLE, deploy: QUICK, ...own }]),
        ),
      });
    const cases = [
      [{ pull: { image: '127.0.0.1:9/absent:1' } }, /pull cannot start.*Pull error.*connection refused/s],
      [{ typo: { command: ['no-such-program'] } }, /typo keeps failing.*no-such-program.*not found/s],
      [{ mount: { volumes: ['/no/such/path:/x'] } }, /\/no\/such\/path does not exist on .*mkdir -p/s],
      [
        {
          memory: {
            command: ['sh', '-c', 'exec tail /dev/zero'],
            deploy: { ...QUICK, resources: { limits: { memory: '16M' } } },
          },
        },
        /memory keeps failing.*out of memory \(limit: 16 MB\)/s,
      ],
      [
        { health: { healthcheck: { test: 'echo db is down; exit 1', interval: '1s', retries: 1 } } },
        /health keeps failing.*health check failed.*db is down/s,
      ],
      [
        { big: { deploy: { resources: { reservations: { memory: '900G' } } } } },
        /big cannot be scheduled.*insufficient resources/s,
      ],
      [
        { gpu: { deploy: { placement: { constraints: ['node.labels.gpu==yes'] } } } },
        /gpu cannot be scheduled.*node\.labels\.gpu==yes/s,
      ],
      [{ one: { ports: ['8081:80'] }, two: { ports: ['8081:80'] } }, /8081.* already in use/],
    ];
    for (const [services, cause] of cases) {
      failing(services);
      expect(await fails('deploy -c bad.yaml bad --timeout 90s')).toMatch(cause);
    }
    expect((await json('stack ls')).find(({ name }) => name === 'bad')).toMatchObject({
      services: 0,
      status: 'rolled back',
    });
    await cluster.belt('stack rm bad --yes');
    expect((await json('stack ls')).map(({ name }) => name)).toEqual(['shop']);
  });

  nightlyTest('a deployment that is killed is finished by a rerun, which uploads only the changed layer', async () => {
    writeWebContext(cluster.file('web'), 'two');
    await cluster.shell('docker compose build');
    expect((await json(`image push ${IMAGE}`))[0].uploadedBytes).toBeLessThan(10_000);
    const first = cluster.begin('deploy --healthy-for 5m');
    await until('the new page', 60_000, async () => (await page()) === 'two');
    first.kill('SIGKILL');
    await cluster.belt(DEPLOY);
    expect((await json('stack history shop')).map(({ status }) => status)).toEqual([
      'deployed',
      'deployed',
      'rolled back',
      'interrupted',
      'deployed',
    ]);
  });

  nightlyTest('a new node pulls the image from the managers, although one of them is gone', async () => {
    await cluster.belt('group scale workers=2 --yes');
    const { shop_db: db, shop_web: web } = await tasks();
    const spare = ['mg1', 'mg2', 'mg0'].find((name) => name !== db.node && name !== web.node);
    cluster.expectOutage();
    await cluster.belt(`exec ${spare} -- systemctl stop belt-agent </dev/null`);
    await cluster.belt(
      `docker service create -q --name late --constraint node.hostname==node1 ${web.image} </dev/null`,
    );
    expect(await cluster.belt('service exec late -- cat /www/index.html </dev/null')).toBe('two');
    await cluster.belt(`exec ${spare} -- systemctl start belt-agent </dev/null`);
    await cluster.stableAgent(spare);
    await cluster.belt('docker service rm late </dev/null');
  });

  nightlyTest('prune keeps what a rollback needs, and a rollback brings back the earlier image', async () => {
    await cluster.belt('image prune --yes');
    expect((await json('image ls')).map(({ status }) => status)).toEqual(['kept for rollback', 'in use']);
    expect(await cluster.belt('stack rollback shop --healthy-for 2s')).toContain('Deployed release 6');
    expect(await page()).toBe('one');
    expect(await inDb('cat /data/row')).toBe('kept\n');
  });

  nightlyTest('an update waits for an old task that holds its host port for longer than 15 s', async () => {
    const { node } = (await tasks()).shop_web;
    const deploy = (RELEASE, seconds) => {
      const web = {
        image: IMAGE,
        command: ['sh', '-c', `trap 'sleep ${seconds}; exit 0' TERM; sleep 9999 & wait`],
        stop_grace_period: '40s',
        environment: { RELEASE },
        ports: [{ target: 8080, published: 8089, mode: 'host' }],
        deploy: { placement: { constraints: [`node.hostname==${node}`] } },
      };
      write('slow.yaml', { services: { web } });
      return cluster.belt('deploy -c slow.yaml slow --healthy-for 0');
    };

    await deploy('one', 20);
    await deploy('two', 0);
    expect(await cluster.belt("service exec slow_web -- sh -c 'echo $RELEASE' </dev/null")).toBe('two\n');
    await cluster.belt('stack rm slow --yes');
  });

  test('stack rm keeps the volume, and lets prune remove the images', async () => {
    await cluster.belt('stack rm shop --yes');
    expect(await json('volume ls')).toMatchObject([{ name: 'shop_data' }]);
    await cluster.purge('shop');
    expect([await json('stack ls'), await json('image ls')]).toEqual([[], []]);
  });
}
