/**
 * Sends kill -9 to `belt swarm upgrade` at seeded points, and every second time to the leader's agent too, then reruns
 * the command. Every node must have restarted, keep its role and be active. BELT_CRASH_UPGRADES sets the number of
 * crash points (default 2; twenty in `npm run suite -- crash`).
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { afterAll, beforeAll, expect, test } from 'vitest';

import { LocalCluster, until } from '../faults/local-cluster.ts';
import { deaths } from './crash.ts';
import { LOOPBACK_ONLY } from '../shared-cache.ts';
import { AGENT_PACE, untilStable } from '../until.ts';

const COUNT = Number(process.env['BELT_CRASH_UPGRADES'] ?? 2);
const SEED = Number(process.env['BELT_CRASH_SEED'] ?? 1);
const DIE_AT = fileURLToPath(new URL('./die-at.ts', import.meta.url));
const COMMAND = ['swarm', 'upgrade', '--reboot', '--healthy-for', '200ms', 'mg[0:2],node[1:2]'] as const;

let cluster: LocalCluster;
beforeAll(async () => {
  cluster = await LocalCluster.form({ topology: '3/3', workers: 2 });
}, 120_000);
afterAll(() => cluster.close(), 60_000);

interface Node {
  readonly name: string;
  readonly role: string;
  readonly status: string;
  readonly availability: string;
}

/** Runs the command in a process that either counts its crash points or dies at one. */
async function runInstrumented(env: Readonly<Record<string, string>>): Promise<number> {
  const all = { NODE_OPTIONS: `${LOOPBACK_ONLY.NODE_OPTIONS} --import ${DIE_AT}`, ...env };
  Object.assign(cluster.env, all);
  const { code } = await cluster.belt(...COMMAND);
  for (const name of Object.keys(all)) delete cluster.env[name];
  return code;
}

async function leader(): Promise<string> {
  return (JSON.parse(await cluster.must('swarm', 'status', '--json')) as { leader: string }).leader;
}

test(`resumes an upgrade killed at ${COUNT} points (seed ${SEED})`, { timeout: 60_000 + COUNT * 60_000 }, async () => {
  const count = path.join(cluster.folder, 'moments');
  expect(await runInstrumented({ BELT_COUNT_TO: count })).toBe(0);
  const crashPoints = Number(readFileSync(count, 'utf8'));
  let killed = 0;
  for (const [index, { at, how }] of deaths(SEED, crashPoints, COUNT).entries()) {
    const label = `crash point ${at}, ${how}`;
    const pids = new Map(cluster.nodes.map((node) => [node.name, cluster.pid(node)]));
    const leaderNode = cluster.node(await leader());
    if ((await runInstrumented({ BELT_DIE_AT: String(at), BELT_DIE_HOW: how })) !== 0) killed += 1;
    if (index % 2 === 1) {
      await cluster.kill(leaderNode);
      await cluster.start(leaderNode);
    }
    const rerun = await cluster.belt(...COMMAND);
    expect([label, rerun.code, rerun.stderr]).toEqual([label, 0, expect.any(String)]);
    const readNodes = async () => JSON.parse(await cluster.must('swarm', 'nodes', '--json')) as Node[];
    const areReady = async () => (await readNodes()).every(({ status }) => status === 'ready');
    if (index % 2 === 1) await untilStable(`${label}: every node is ready`, 30_000, areReady, AGENT_PACE);
    const nodes = await readNodes();
    expect([label, nodes.map(({ name, role, status, availability }) => [name, role, status, availability])]).toEqual([
      label,
      cluster.nodes.map(({ name }) => [name, name.startsWith('mg') ? 'manager' : 'worker', 'ready', 'active']),
    ]);
    const notRestarted = cluster.nodes
      .filter((node) => cluster.pid(node) === pids.get(node.name))
      .map(({ name }) => name);
    expect([label, notRestarted]).toEqual([label, []]);
    await until(
      async () => /^Managers: 3 of 3 /m.test(await cluster.must('swarm', 'status')),
      `${label}: all managers are reachable`,
    );
  }
  expect(killed).toBeGreaterThan(COUNT / 2);
});
