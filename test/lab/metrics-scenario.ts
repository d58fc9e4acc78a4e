/** The monitoring stack's exporter behind the cloud's firewalls, which admit only operators to a worker's agent. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import { until } from '../e2e/stage.ts';
import type { LabSession } from './session.ts';

const TOKEN = 'a-token-of-some-length';
const PROJECT = {
  services: {
    exporter: {
      image: '${MONITOR_EXPORTER_IMAGE}',
      volumes: ['/opt/belt/node:/node:ro', '/usr:/usr:ro'],
      secrets: ['credentials', 'token'],
      ports: [{ target: 9378, published: 9378, mode: 'host' }],
      deploy: { endpoint_mode: 'dnsrr', placement: { constraints: ['node.hostname==node1'] } },
    },
  },
  secrets: { credentials: { external: true, name: '${MONITOR_SECRET_CREDENTIALS}' }, token: { file: 'token' } },
};

/** An exporter on a worker reads the metrics of the cluster and of every node. */
export async function scrapeFromInside(session: LabSession): Promise<void> {
  writeFileSync(path.join(session.folder, 'token'), TOKEN);
  writeFileSync(path.join(session.folder, 'exporter.yaml'), JSON.stringify(PROJECT));
  await session.belt('monitor -c exporter.yaml --healthy-for 1s');
  const nodes = await session.nodes();
  const paths = ['/metrics', ...nodes.map((name) => `/nodes/${name}/metrics`)];
  const script = `for (const path of ${JSON.stringify(paths)})
    console.log(await (await fetch("http://127.0.0.1:9378" + path, { headers: { authorization: "Bearer ${TOKEN}" } })).text())`;
  writeFileSync(path.join(session.folder, 'scrape.mjs'), script);
  const text = await until('the metrics of all nodes', 120_000, async () => {
    const { stdout, stderr } = await session.beltQuietly(
      'ssh node1 sudo /opt/belt/node --input-type=module <scrape.mjs',
    );
    if (stdout.match(/^node_load1 /gm)?.length === nodes.length && /^belt_quorum_margin 1$/m.test(stdout))
      return stdout;
    throw new Error(stderr + stdout.replace(/^(#|node_|container_).*\n/gm, ''));
  });
  if (/^belt_collector_success.* 0$|^belt_mesh_peers_connected 0$/m.test(text))
    throw new Error(`a collector failed:\n${text.match(/^belt_(collector|mesh).*/gm)?.join('\n')}`);
  session.comment(text.match(/^belt_mesh_peers_connected.*/gm)?.join(', ') ?? 'no mesh');
  await session.belt('monitor rm --yes');
}
