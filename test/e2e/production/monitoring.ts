/** Metrics and the monitoring stack on real engines, with Debian's Prometheus, Alertmanager and node-exporter. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json as readJson } from 'node:stream/consumers';
import { afterAll, expect, test } from 'vitest';

import { writeProgramContext } from '../monitoring-images.ts';
import { sh, until } from '../stage.ts';

const IMAGES = { prometheus: 'belt-test-prometheus', alertmanager: 'belt-test-alertmanager' };
const MONITOR = 'monitor -c monitoring/compose.yaml -c monitoring/debian.yaml --healthy-for 3s';
const NODES = ['mg0', 'mg1', 'mg2', 'node1', 'node2'];
const MINUTE = 60_000;

/** Prometheus text as a map from each series, with sorted labels, to its value. */
const seriesIn = (text) =>
  new Map(
    [...text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(([, name, labels = '', value]) => {
      const own = labels.split(',').filter((label) => !/^(node=|device_error=|$)/.test(label));
      return [`${name}{${own.sort()}}`, Number(value)];
    }),
  );

export function monitoring(cluster) {
  const { file, json, inside } = cluster;
  const alerts = [];
  const webhook = createServer(async (request, response) => {
    alerts.push(...(await readJson(request)).alerts);
    response.end();
  });
  let prometheusNode;

  /** Adds or deletes a rule so that, as in a cloud, only the operator reaches the workers' agents. */
  async function firewall(action) {
    const machines = (await cluster.belt(`ip ${NODES.join(' ')}`)).match(/\d+(\.\d+){3}/g);
    for (const worker of ['node1', 'node2'])
      await inside(worker, `iptables ${action} INPUT -i eth0 -s ${machines} -p tcp --dport 2378 -j DROP`);
  }

  async function query(expression) {
    const url = `http://127.0.0.1:9090/api/v1/query?query=${encodeURIComponent(expression)}`;
    const container = '$(docker ps -qf name=monitoring_prometheus)';
    return JSON.parse(await inside(prometheusNode, `docker exec ${container} wget -qO- "${url}"`)).data.result;
  }

  const hasResults = (expression, count) =>
    until(expression, 3 * MINUTE, async () => (await query(expression)).length === count);
  const alertArrives = (name, labels = {}) =>
    until(`alert ${name}`, 3 * MINUTE, async () =>
      alerts.find(
        (alert) =>
          alert.status === 'firing' &&
          Object.entries({ alertname: name, ...labels }).every(([key, value]) => alert.labels[key] === value),
      ),
    );

  afterAll(async () => {
    webhook.close().closeAllConnections();
    await sh('docker', ['image', 'rm', '-f', ...Object.values(IMAGES)]);
  });

  test('belt monitor deploys the stack, and Prometheus discovers workers whose agents it cannot reach', async () => {
    await cluster.apply();
    await firewall('--insert');
    await once(webhook.listen(0, cluster.gateway), 'listening');
    await cluster.belt('stack init monitoring');
    writeProgramContext(file('monitoring/prometheus'), '/usr/bin/prometheus', '/prometheus');
    writeProgramContext(file('monitoring/alertmanager'), '/usr/bin/prometheus-alertmanager', '/alertmanager');
    const built = Object.entries(IMAGES).map(([name, image]) => [name, { image, build: name }]);
    const services = { ...Object.fromEntries(built), grafana: { profiles: ['unavailable'] } };
    writeFileSync(file('monitoring/debian.yaml'), JSON.stringify({ services }));
    // The alert rules are unchanged, but the test need not wait as long for each scrape.
    const config = readFileSync(file('monitoring/prometheus.yml'), 'utf8');
    writeFileSync(file('monitoring/prometheus.yml'), config.replace(/: \d+s/g, ': 7s'));
    await cluster.belt(`${MONITOR} --webhook http://${cluster.gateway}:${webhook.address().port}/`);
    const tasks = await json('stack ps monitoring');
    prometheusNode = tasks.find(({ service, state }) => service.endsWith('prometheus') && state === 'running').node;
    expect(prometheusNode).toMatch(/^node/);
    expect(await cluster.docker('mg0', "service ls --format '{{.Ports}}'")).not.toMatch(/\d/);
    await hasResults('up == 1', 1 + NODES.length);
    expect((await query('node_load1')).map(({ metric }) => metric.node).sort()).toEqual(NODES);
  });

  test('host counters lie between two readings of node-exporter, and gauges agree within 5%', async () => {
    await sh('docker', ['cp', '/usr/bin/prometheus-node-exporter', `${cluster.container('mg0')}:/usr/local/bin/`]);
    await inside('mg0', 'systemd-run /usr/local/bin/prometheus-node-exporter --web.listen-address=:9100');
    const url = `http://${(await cluster.belt('ip mg0')).trim()}:9100/metrics`;
    const peer = async () => seriesIn(await (await fetch(url, { signal: AbortSignal.timeout(20_000) })).text());
    const before = await until('node-exporter', MINUTE, peer);
    const own = seriesIn((await cluster.tried('metrics mg0')).stdout);
    const after = await peer();
    const shared = [...own.keys()].filter((series) => before.has(series) && after.has(series));
    for (const name of ['cpu_seconds_total', 'memory_MemAvailable_bytes', 'network_receive_bytes_total', 'load1'])
      expect(shared).toContainEqual(expect.stringContaining(`node_${name}{`));
    // The kernel may lower idle and iowait a little, and node-exporter hides that.
    const checked = shared.filter((series) => !/iowait|node_load|MemFree|Buffers|Cached/.test(series));
    for (const series of checked) {
      const [low, high] = [before.get(series), after.get(series)].sort((a, b) => a - b);
      const slack = series.includes('_total{') ? 1 : 0.05 * high;
      expect(own.get(series), series).toBeGreaterThanOrEqual(low - slack);
      expect(own.get(series), series).toBeLessThanOrEqual(high + slack);
    }
  });

  test("task figures agree with Docker's, and belt top shows them", async () => {
    const image = await cluster.docker(
      'mg0',
      "service inspect monitoring_alertmanager -f '{{.Spec.TaskTemplate.ContainerSpec.Image}}'",
    );
    const load = "-c 'dd if=/dev/zero of=/dev/shm/ballast bs=1M count=40; while :; do :; done'";
    await cluster.docker(
      'mg0',
      `service create -d --no-resolve-image --name busy --constraint node.hostname==node1 --limit-cpu 0.1 --limit-memory 100M --stop-grace-period 1s --entrypoint sh ${image.trim()} ${load}`,
    );
    const container = '$(docker ps -qf name=busy)';
    await until('the ballast', 2 * MINUTE, async () =>
      /41943040/.test(await inside('node1', `docker exec ${container} ls -l /dev/shm`)),
    );
    const stats = async () =>
      JSON.parse(
        await inside(
          'node1',
          `printf 'GET /containers/%s/stats?stream=false HTTP/1.0\\r\\n\\r\\n' ${container} | { cat; sleep 4; } | docker system dial-stdio | tail -n 1`,
        ),
      );
    const before = await stats();
    // By design, a scrape omits the tasks while the engine takes more than 2 s to list them.
    const seconds = await until('a scrape with the new task', MINUTE, async () => {
      const own = seriesIn((await cluster.tried('metrics --relay node1')).stdout);
      return own.get('container_cpu_usage_seconds_total{service="busy",slot="1"}') ?? false;
    });
    const after = await stats();
    expect(seconds).toBeGreaterThanOrEqual(before.cpu_stats.cpu_usage.total_usage / 1e9);
    expect(seconds).toBeLessThanOrEqual(after.cpu_stats.cpu_usage.total_usage / 1e9);
    const shown = await inside('node1', `docker stats --no-stream --format '{{.MemUsage}}' ${container}`);
    const [task] = await json('top tasks --filter service=busy');
    expect(task).toMatchObject({ name: 'busy.1', node: 'node1', memoryLimitBytes: 100 * 2 ** 20 });
    expect(task.cpuPercent).toBeGreaterThan(0);
    expect(Math.abs(task.memoryBytes / 2 ** 20 / Number.parseFloat(shown) - 1)).toBeLessThan(0.05);
    expect(await cluster.belt('top services')).toMatch(/monitoring_prometheus +1 +[\d.]+% +[\d.]+MB/);
    expect((await json('top')).map(({ name }) => name)).toEqual(NODES);
    await cluster.docker('mg0', 'service rm busy');
  });

  test("every query of Grafana's dashboard returns data", async () => {
    expect((await alertArrives('Watchdog')).annotations.command).toBe('belt stack ps monitoring');
    await cluster.belt('backup create');
    await hasResults('belt_backup_last_success_timestamp_seconds > 0', 1);
    const { panels } = JSON.parse(readFileSync(file('monitoring/grafana/belt.json'), 'utf8'));
    for (const { expr } of panels.flatMap(({ targets }) => targets)) {
      const expression = expr.replaceAll('$__rate_interval', '2m').replace(/\$(node|service)/g, '.*');
      await until(expression, MINUTE, async () => (await query(expression)).length > 0);
    }
  });

  test('a rerun changes nothing, and a CA rotation renews the certificate of the exporter', async () => {
    const { changes } = await json(MONITOR);
    expect(changes.map(({ change }) => change)).toEqual(['unchanged', 'unchanged', 'unchanged']);
    const [{ value: before }] = await query('belt_client_certificate_expiry_timestamp_seconds');
    await cluster.belt('certs rotate --yes');
    await hasResults(`belt_client_certificate_expiry_timestamp_seconds > ${before[1]}`, 1);
    await hasResults('belt_quorum_margin == 1', 1);
  });

  test('lost managers fire alerts that reach the webhook, and workers are still scraped without quorum', async () => {
    await hasResults('up == 1', 1 + NODES.length);
    cluster.expectOutage();
    await sh('docker', ['kill', cluster.container('mg0'), cluster.container('mg1')]);
    const down = await alertArrives('ManagerDown', { node: 'mg0' });
    expect(down.annotations).toEqual({ summary: 'Manager mg0 is unreachable', command: 'belt swarm status' });
    await alertArrives('QuorumLost');
    // The nodes' own clocks show that these samples are new.
    await hasResults(`node_time_seconds > ${Date.now() / 1000}`, 3);
    const top = await cluster.tried('top --json');
    expect([top.code, JSON.parse(top.stdout).map(({ name }) => name)]).toEqual([3, ['mg2', 'node1', 'node2']]);
  });

  test('belt monitor rm leaves no service, secret or valid certificate', async () => {
    cluster.expectOutage();
    await cluster.belt('start mg0 mg1');
    await cluster.stable('mg2', 3, 5);
    await cluster.belt('monitor rm --yes');
    expect([await cluster.docker('mg2', 'service ls -q'), await cluster.docker('mg2', 'secret ls -q')]).toEqual([
      '',
      '',
    ]);
    expect(await cluster.belt('certs ls')).not.toMatch(/reader\.monitor.*valid/);
    await firewall('--delete');
    await cluster.purge('monitoring');
  });
}
