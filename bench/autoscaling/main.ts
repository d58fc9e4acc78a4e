/**
 * The CPU time and memory of one autoscaling decision: `npm run bench -- autoscaling [NODES]`. Each case runs in its own
 * process, with four tasks per node and ten per service. The floor is a JSON round trip of the same input.
 */
import { execFileSync } from 'node:child_process';

import { Cluster } from '../../test/planning/autoscaling/cluster.ts';

const labels = { 'belt.autoscale.max': '100', 'belt.autoscale.cpu': '30' };
/** The settings of the nth service. */
const CASES = {
  steady: () => ({ labels, cpu: 32 }),
  busy: (n) => ({ labels, cpu: 48, reservesGb: 0.8 + (n % 20) / 100 }),
  pending: (n) => ({ cpu: 32, reservesGb: 1.4 + (n % 20) / 50, perNode: n % 10 < 2 ? 1 : 0, isPending: n % 2 === 1 }),
  idle: (n) => ({ labels, cpu: 5, gb: 0.1 + (n % 50) / 200, reservesGb: (n % 20) / 40 }),
};

function cpuMs(act) {
  const before = process.cpuUsage();
  act();
  const { user, system } = process.cpuUsage(before);
  return Math.round((user + system) / 1000);
}

function measure(nodes, name) {
  const cluster = new Cluster(nodes, { max: 10_000 });
  for (let [n, next] = [0, 0]; n < nodes * 0.4; n += 1) {
    const { isPending, ...fields } = CASES[name](n);
    const on = Array.from({ length: 10 }, () => (isPending ? 0 : 1 + (next++ % nodes)));
    cluster.run(on, { constraints: ['node.role==worker'], ...fields });
  }
  // The first decision starts the delays, and the second one acts. The slower of the two counts.
  const decisions = [];
  const ms = Math.max(...[0, 600_000].map((afterMs) => cpuMs(() => decisions.push(cluster.decide(afterMs)))));
  const peakMb = Math.round(process.resourceUsage().maxRSS / 1024);
  const floorMs = cpuMs(() => JSON.parse(JSON.stringify([cluster.workload, cluster.usage])));
  const size = decisions.flatMap(({ resizes }) => resizes).at(-1)?.to ?? nodes;
  return { name, nodes, size, scaled: decisions[1].replicas.length, ms, floorMs, peakMb };
}

const [nodes = '5000', only] = process.argv.slice(2);
if (only) console.log(JSON.stringify(measure(Number(nodes), only)));
else
  console.table(
    Object.keys(CASES).flatMap((name) =>
      [Math.ceil(nodes / 10), nodes].map((count) =>
        JSON.parse(execFileSync(process.execPath, [import.meta.filename, `${count}`, name])),
      ),
    ),
  );
