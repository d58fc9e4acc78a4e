/** Service logs on real engines. BELT_E2E_KEEP=DIR keeps the cluster, so that `-t` can run single tests. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';

import { exits, buildSmall, IMAGE, must } from './applications/kit.ts';
import { eventually, ProductionCluster } from './production/cluster.ts';
import { skipReason } from './stage.ts';
import { Session } from './session.ts';
import { SAMPLES } from './kind-samples.ts';

const DECLARATION = `driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, regions: [a], size: 2gb, names: 'mg[0:9]' }
  workers: { count: 1, regions: [a], size: 1gb, names: 'node[1:9]' }
`;

const STORE = 's3://backups/logs';

/** This host's apt downloads the packages that a Debian 13 machine lacks. */
const installScript = (container, packages) => `mkdir -p apt/lists/partial apt/archives/partial; cd apt
  docker cp ${container}:/var/lib/dpkg/status status
  echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main' >sources.list
  own="-qy -o Dir::State=$PWD -o Dir::State::Status=$PWD/status -o Dir::Cache=$PWD -o Dir::Etc::SourceList=$PWD/sources.list -o Dir::Etc::SourceParts=/dev/null"
  apt-get $own update
  apt-get $own install --download-only --no-install-recommends ${packages.join(' ')}
  docker cp archives ${container}:/opt/packages
  docker exec ${container} dpkg -iR /opt/packages`;

describe.skipIf(skipReason !== null)('logs', { timeout: 900_000 }, () => {
  const cluster = new ProductionCluster(process.env['BELT_E2E_KEEP']);
  const loadImage = (node) =>
    must(cluster, `docker save ${IMAGE} | docker exec -i ${cluster.container(node)} docker load`);
  const createService = (name, flags, script) =>
    cluster.inside(
      'mg0',
      `docker service create -d --no-resolve-image --stop-signal KILL --restart-delay 1s --name ${name} ${flags} ${IMAGE} sh -c '${script}'`,
    );

  beforeAll(async () => {
    if (!existsSync(cluster.file('.belt'))) {
      cluster.write('belt.cluster.yml', `cluster: ${cluster.cluster}\n${DECLARATION}`);
      await cluster.belt('apply --yes');
    }
    await cluster.open();
    if (!existsSync(cluster.file('small'))) await buildSmall(cluster);
    for (const { name } of await cluster.nodes()) await loadImage(name);
  });
  afterAll(() => cluster.close());

  test('live: a period has every line of every task, in order', async () => {
    await createService('crash', '--restart-max-attempts 2', 'seq 150; exit 1');
    await eventually(
      'three tasks have failed',
      async () => (await cluster.inside('mg0', 'docker service ps crash')).match(/Failed/g)?.length === 3,
    );

    const lines = await cluster.read('service logs crash --since 2d');
    expect(lines.map(({ text }) => Number(text))).toEqual(Array.from({ length: 450 }, (_, at) => (at % 150) + 1));
    expect((await cluster.tried('service logs crash')).stderr).toContain('last 100 lines of 3 tasks');

    const { id, time } = lines[175];
    const found = await cluster.read(`service logs crash.1.${id.slice(0, 8)} --grep '0$' --until ${time}`);
    expect(found).toEqual([lines[159], lines[169]]);
  });

  test('live: following continues after the history, and escapes control characters', async () => {
    await createService('tick', '', 'for i in $(seq 9999); do printf "\\033[2J\\377 $i\\n"; sleep 1; done');
    const following = cluster.begin('service logs -f --since 1h tick');
    const chunks = [];
    following.stdout.on('data', (chunk) => chunks.push(chunk));
    await eventually('new lines arrive', () => chunks.length > 3).finally(() => following.kill());

    const texts = chunks
      .join('')
      .trim()
      .split('\n')
      .map((line) => line.split(' | ')[1]);
    expect(texts).toEqual(texts.map((_, at) => `\\x1b[2J\ufffd ${at + 1}`));
    await cluster.inside('mg0', 'docker service rm tick');
  });

  const worker = async () => (await cluster.workers())[0];
  const stored = (service) => cluster.read(`service logs ${service} --lines all --from ${STORE}`);
  /** Has the running task print numbered lines. */
  const print = async (from, to, node = 'node1') => {
    const script = `docker exec $(docker ps -qf name=app_count) sh -c 'seq ${from} ${to} >/proc/1/fd/1' && echo done`;
    await eventually('the task runs', () => cluster.inside(node, script));
  };
  const awaitStored = (number) =>
    eventually(`line ${number} is stored`, async () =>
      (await stored('count')).some(({ text }) => text === String(number)),
    );

  test('stored: the cluster file enables the store', async () => {
    const rotation = '--log-driver json-file --log-opt max-size=10k --log-opt max-file=3';
    await createService(
      'app_count',
      `-l com.docker.stack.namespace=app --constraint node.role==worker ${rotation}`,
      'sleep 99999',
    );
    await print(1, 100);

    cluster.write('belt.cluster.yml', `cluster: ${cluster.cluster}\n${DECLARATION}logs: { to: '${STORE}' }\n`);
    await cluster.belt('apply --yes');
    expect(await cluster.json('plan')).toMatchObject({ resources: [], configuration: [] });
    expect(await stored('crash')).toEqual(await cluster.read('service logs crash --since 2d'));
  });

  test('stored: a task that no run has seen leaves a gap', async () => {
    await cluster.inside('mg0', 'systemctl stop belt-controller');
    await createService('brief', '', 'echo lost; sleep 99999');
    await eventually('the task runs', async () => (await cluster.tried('service logs brief')).stdout.includes('lost'));
    await cluster.inside('mg0', 'docker service rm brief; sleep 5; systemctl start belt-controller');

    await eventually('the gap is stored', async () => {
      await cluster.belt('log-store enable --yes');
      return (await cluster.tried('service logs brief')).stderr.includes('the task or its node was removed');
    });
  });

  test('faults: collection survives rotation, a killed controller, a store outage and an engine restart', async () => {
    await print(101, 300);
    await cluster.inside('mg0', 'systemctl kill -s KILL belt-controller');
    await awaitStored(300);

    await cluster.s3.stop();
    await print(301, 1300);
    expect(await exits(cluster, 3, 'service logs count --grep 1300')).toContain('| 1300');
    await eventually('status reports the outage', async () =>
      (await cluster.tried('swarm status --json')).stdout.includes('Failed to store logs'),
    );

    await cluster.open();
    await awaitStored(1300);

    // Swarm may delete the container when its engine restarts.
    await print(1301, 1400);
    await cluster.inside('node1', 'systemctl restart docker');
  });

  test('removal: each line outlives its node and its stack, or lies in a gap', async () => {
    const node = await worker();
    await print(1401, 1500);
    await cluster.inside('mg0', 'docker service update -d --constraint-rm node.role==worker app_count');
    await cluster.belt(`swarm remove ${node} --yes --force`);
    await cluster.belt(`rm ${node} --yes`);
    expect(await cluster.belt(`logs ${node} --unit engine --grep 'completed initialization'`)).toContain('Daemon has');

    await print(1501, 1600, 'mg0');
    await cluster.belt('stack rm app --yes');
  });

  test('result: each line is returned once, or lies in a gap', async () => {
    const { stdout: lines, gap: gaps } = Object.groupBy(
      await cluster.read('service logs count --since 1d'),
      ({ stream }) => stream,
    );
    const numbers = lines.map(({ text }) => Number(text));
    expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b));
    expect([numbers[0], numbers.at(-1)]).toEqual([1, 1600]);

    // Only the rotation during the outage, and the engine's restart, may lose lines.
    const jumps = lines.flatMap((line, at) => (numbers[at + 1] > numbers[at] + 1 ? [[line, lines[at + 1]]] : []));
    expect(jumps.map((pair) => pair.map(({ text }) => text).join('-')).join()).toMatch(/^300-\d+(,1300-1401)?$/);
    for (const [before, after] of jumps) {
      const isBetween = ({ id, time }) => id === before.id && time >= before.time && time < after.time;
      expect(gaps.some(isBetween), JSON.stringify({ before, after, gaps })).toBe(true);
    }
  });

  test('result: the key alone reads the logs, with belt or with age, gzip and jq', async () => {
    cluster.write('logs.key', (await cluster.tried('log-store key')).stdout);
    const elsewhere = new Session('none');
    Object.assign(elsewhere.env, cluster.s3.env);
    const flags = `--from ${STORE} --identity ${cluster.file('logs.key')}`;
    expect(await elsewhere.belt(`service logs count --grep ^1600 ${flags}`)).toContain('| 1600');
    expect(await elsewhere.belt(`logs mg0 -n 1 ${flags}`)).toContain('mg0 agent: ');
    rmSync(elsewhere.folder, { recursive: true });

    const name = (await cluster.s3.keys()).find((one) => one.includes('/services/crash/'));
    const get = `curl -s --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY`;
    expect(
      await must(cluster, `${get} ${cluster.s3.url}/backups/${name} | age -d -i logs.key | gzip -d | jq -r .text`),
    ).toMatch(/^1\n2\n/);
  });

  test.each(['operator', 'token'])('deploy: a rollback and a dropped service keep their lines (%s)', async (stack) => {
    const token = stack === 'token' && (await cluster.tried(`stack token ci --stack ${stack}`)).stdout.trim();
    const deploy = async (name, script) => {
      const service = { image: IMAGE, command: ['sh', '-c', script], stop_signal: 'SIGKILL' };
      cluster.write('compose.yaml', JSON.stringify({ services: { [name]: service } }));
      if (token) cluster.env.BELT_TOKEN = token;
      await cluster.tried(`deploy ${stack} --yes --healthy-for 2s`).finally(() => delete cluster.env.BELT_TOKEN);
    };
    const texts = async (name) => (await stored(`${stack}_${name}`)).map(({ text }) => text);

    await deploy('boom', 'echo fatal; exit 3');
    expect(await texts('boom')).toContain('fatal');

    await deploy('old', 'echo last; sleep 99999');
    await deploy('new', 'sleep 99999');
    expect(await texts('old')).toContain('last');
    await cluster.belt(`stack rm ${stack} --yes`);
  });

  test('noise: a burst is limited and reported, and the next run stores the rest', async () => {
    // One very long line, and 40 MB of JSON. The store is down meanwhile, so that one run finds all of it.
    await cluster.s3.stop();
    await createService('noisy', '', 'printf "%0200000d\\n" 0; seq 280000; sleep 99999');
    await eventually('the burst has ended', async () =>
      (await cluster.tried('service logs noisy -n 1')).stdout.includes('280000'),
    );
    await cluster.open();
    await eventually('status reports the backlog', async () =>
      (await cluster.tried('swarm status --json')).stdout.includes('noisy are behind'),
    );

    const read = `service logs noisy --from ${STORE}`;
    await eventually('the last line is stored', async () =>
      (await cluster.tried(`${read} -n 1`)).stdout.includes('280000'),
    );
    const { stdout } = await cluster.tried(`${read} -n all | cut -d' ' -f3 | tr -d '\\n' | md5sum`);
    expect(stdout.trim()).toBe(await must(cluster, `(printf %0200000d 0; seq 280000) | tr -d '\\n' | md5sum`));
    await cluster.inside('mg0', 'docker service rm noisy');
  });

  test('restore: a restored cluster has the key, and collects from a replaced node', async () => {
    await cluster.inside('mg0', 'docker service rm crash');
    await cluster.belt('backup create --to s3://backups/cluster');
    await cluster.destroy('mg0');
    await cluster.belt('backup restore latest --create --yes');
    expect(await cluster.belt('service logs count --grep ^1600')).toContain('| 1600');

    await cluster.belt('apply --yes');
    await SAMPLES['stored logs'].works(Object.assign(cluster, { eventually }));
  });

  test("journald: the guide's recipe sends a service's lines to systemd-journal-remote", async () => {
    const guide = readFileSync(new URL('../../docs/guides/monitoring.md', import.meta.url), 'utf8');
    const { engine_config: config, groups } = parse(/```yaml\n(engine_config[^`]+)/.exec(guide)[1]);
    const { packages, files, setup } = groups.web;
    const node = await worker();
    await loadImage(node);
    await must(cluster, installScript(cluster.container(node), packages));

    const receiver = '/lib/systemd/systemd-journal-remote --listen-http=127.0.0.1:19532 -o /srv';
    await cluster.inside(node, `systemd-run ${receiver}`);
    for (const [file, { content }] of Object.entries({
      ...files,
      '/etc/docker/daemon.json': { content: JSON.stringify(config) },
    }))
      await cluster.inside(
        node,
        `mkdir -p $(dirname ${file}); echo '${content.replace(/URL=.*/, 'URL=http://127.0.0.1:19532')}' >${file}`,
      );
    await cluster.inside(node, [...setup.map(({ run }) => run), 'systemctl restart docker'].join(' && '));

    await createService('shipped', '--constraint node.role==worker', 'seq 3; sleep 99999');
    const search = 'journalctl -D /srv -o cat COM_DOCKER_SWARM_SERVICE_NAME=shipped';
    await eventually('the receiver has the lines', async () => (await cluster.inside(node, search)) === '1\n2\n3\n');
    expect((await cluster.read('service logs shipped')).map(({ text }) => text)).toEqual(['1', '2', '3']);
  });

  test('end: rm collects once more, and a disabled store can still be read', async () => {
    const node = await worker();
    await cluster.inside(node, "docker exec $(docker ps -qf name=shipped) sh -c 'echo last >/proc/1/fd/1'");
    await cluster.belt(`rm ${node} --yes --force`);
    await cluster.belt('log-store disable');
    expect(await cluster.belt('service logs shipped --since 1h')).toMatch(/\| 3\n.*\| last\n$/);
  });
});
