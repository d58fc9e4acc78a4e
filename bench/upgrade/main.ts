/**
 * `npm run bench -- upgrade [WORKERS]` upgrades a cluster's agents from the previous release, one at a time, while
 * clients write. README.md describes the measurements.
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { asBeltError } from '../../src/errors.ts';
import type { AgentClient } from '../../src/swarm/client/agent-client.ts';
import { Ledger } from '../../test/faults/ledger.ts';
import { LocalCluster } from '../../test/faults/local-cluster.ts';
import { releasedAgent } from '../../test/release/released-agent.ts';

const WRITERS = 4;
/** The number of attempts with the same request id before a write's outcome counts as unknown. */
const TRIES = 20;

const [workers = '10'] = process.argv.slice(2);
const folder = mkdtempSync(path.join(tmpdir(), 'belt-release-'));
const cluster = await LocalCluster.form({
  topology: '3/3',
  workers: Number(workers),
  env: { BELT_TEST_AGENT: releasedAgent(folder) },
});
delete cluster.env['BELT_TEST_AGENT'];
const ledger = new Ledger();
const codes: Record<string, number> = {};
let stopped = false;

/** Writes labels to a node in a loop. Retries each write with the same request id until its outcome is known. */
async function write(client: AgentClient, writer: number): Promise<void> {
  const managers = cluster.managers.map(({ endpoint }) => endpoint);
  const node = cluster.workers[writer % cluster.workers.length]?.name ?? 'mg0';
  for (let count = 0; !stopped; count += 1) {
    const [key, value] = [`w${writer}-${count % 8}`, String(count)];
    const request = randomBytes(16).toString('hex');
    let outcome: 'acknowledged' | 'refused' | 'unknown' = 'unknown';
    for (let attempt = 0; attempt < TRIES && outcome === 'unknown'; attempt += 1) {
      try {
        await client.cluster(managers, 'nodes.label', { node, set: { [key]: value } }, { request, timeoutMs: 3_000 });
        outcome = 'acknowledged';
      } catch (error) {
        const { code } = asBeltError(error);
        codes[code] = (codes[code] ?? 0) + 1;
        if (code !== 'outcome_unknown' && attempt === 0) outcome = 'refused';
        else await new Promise((resolve) => setTimeout(resolve, 100));
      }
    }
    ledger.note([`${node}/${key}`], value, outcome);
  }
}

try {
  const writing = Array.from({ length: WRITERS }, (_, writer) => write(cluster.client(), writer));
  const range = `mg[0:2],node[1:${workers}]`;
  const before = (await cluster.must('swarm', 'nodes', '--json')).match(/"agentVersion": "[^"]+"/g)?.[0];
  const started = performance.now();
  const output = await cluster.must('swarm', 'upgrade', '--agent', '--healthy-for', '1s', range);
  const seconds = (performance.now() - started) / 1000;
  stopped = true;
  await Promise.all(writing);
  const { nodes } = await cluster.client().cluster(
    cluster.managers.map(({ endpoint }) => endpoint),
    'cluster.nodes',
    {},
  );
  const found = new Map(
    nodes.flatMap(({ name, labels }) =>
      Object.entries(labels).map(([key, value]) => [`${name}/${key}`, value] as const),
    ),
  );
  const { acknowledged, refused, unknown } = ledger.counts;
  console.log(output.trim());
  console.log(`${nodes.length} agents (${before ?? '?'} before) upgraded in ${seconds.toFixed(1)} s`);
  console.log(
    `writes: ${acknowledged} acknowledged, ${refused} refused, ${unknown} unknown; longest gap ${Math.round(ledger.longestGapMs)} ms`,
  );
  console.log(`error codes: ${JSON.stringify(codes)}; violations: ${JSON.stringify(ledger.broken(found))}`);
  process.exitCode = unknown === 0 && ledger.broken(found).length === 0 ? 0 : 1;
} finally {
  stopped = true;
  await cluster.close();
  rmSync(folder, { recursive: true });
}
