/** Serves a simulated cluster in a process of its own, so that its memory and CPU time can be measured. */
import { redact } from '../../src/input/secrets.ts';
import { startServer } from '../../src/operations/dashboard/http/server.ts';
import { keepHeapSmall } from '../../src/workspace/small-heap.ts';
import { SimulatedCluster } from '../../test/dashboard/simulated-cluster.ts';

const nodes = Number(process.argv[2]);
const cluster = new SimulatedCluster({ workers: nodes - 3, services: 200, replicas: Math.ceil((nodes * 4) / 200) });
keepHeapSmall();
const { url } = await startServer(cluster, { port: 0, signal: new AbortController().signal, redact });

// Every second, other workers are down, and another service fails.
let tick = 0;
setInterval(() => {
  tick += 1;
  cluster.down = new Set(
    cluster.nodes
      .slice(3 + ((tick * 10) % (nodes - 13)))
      .slice(0, 10)
      .map(({ name }) => name),
  );
  cluster.failing = new Map([[cluster.services[tick % 200].name, 'task: non-zero exit (1)']]);
  cluster.requests.length = 0;
}, 1_000);

process.on('message', () => process.send(process.resourceUsage()));
process.on('disconnect', () => process.exit());
process.send({ url });
