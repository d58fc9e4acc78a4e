/** `belt top` and `belt metrics` on the local driver, with a reader's certificate and without quorum. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, writeFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { CrashSite, MAIN } from '../crash/crash.ts';
import { lacksPromtool, promtool } from './promtool.ts';

const NODES = ['mg0', 'mg1', 'mg2', 'node1'];
const TOKEN = 'a-token-of-some-length';
const POLL = { timeout: 90_000, interval: 500 };
const site = new CrashSite();
const reader = new CrashSite(site);
let server;
let url;

async function scrape(route) {
  const response = await fetch(url + route, { headers: { authorization: `Bearer ${TOKEN}` } });
  return response.ok ? response.text() : `status ${response.status}`;
}

beforeAll(async () => {
  await site.done('create 512mb mg[0:2],node1 --region a,b,c');
  await site.done('swarm form 3/3 mg[0:2]');
  await site.done('swarm join mg0 node1');
  await site.done('certs operator prometheus --role reader');
  cpSync(path.join(site.folder, 'prometheus'), path.join(reader.folder, '.belt/default'), { recursive: true });
  writeFileSync(path.join(reader.folder, 'token'), `${TOKEN}\n`);
  const args = [MAIN, 'metrics', '--listen', '0', '--token-file', 'token', '--relay'];
  server = spawn(process.execPath, args, { cwd: reader.folder, env: reader.env, stdio: ['ignore', 'pipe', 'inherit'] });
  [url] = /http:\/\/127\.0\.0\.1:\d+/.exec(String(await once(server.stdout, 'data')));
}, 180_000);

afterAll(async () => {
  server?.kill();
  reader.remove();
  await site.end();
});

test('a reader sees the usage of all nodes', async () => {
  const rows = JSON.parse(await reader.done('top --json'));
  expect(rows).toMatchObject(NODES.map((name) => ({ name, memoryTotalBytes: totalmem(), tasks: 0 })));
  for (const { cpuPercent, diskBytes } of rows) expect([cpuPercent >= 0, diskBytes > 0]).toEqual([true, true]);
  expect(await reader.done('top nodes --sort memory- node1')).toMatch(/node1 +\d+ +[\d.]+% +[\d.]+[MG]B \/ /);
  expect((await reader.belt(['top', 'node9'])).stderr).toContain('node9 not found');
}, 60_000);

test('the cluster reports its quorum and nodes', async () => {
  expect(await scrape('/metrics')).toContain('belt_backup_last_success_timestamp_seconds 0\n');
  await expect
    .poll(() => scrape('/metrics'), POLL)
    .toMatch(/margin 1\n[\s\S]*belt_nodes\{role="worker",state="ready"\} 1/);
  expect(JSON.parse(await scrape('/sd')).map(({ labels }) => labels.node)).toEqual(NODES);
  expect((await fetch(`${url}/metrics`)).status).toBe(401);
}, 120_000);

test.skipIf(lacksPromtool)("promtool objects only to the spelling of node-exporter's memory metrics", async () => {
  expect(promtool(['check', 'metrics'], await scrape('/metrics'))).toEqual({ status: 0, output: '' });
  const all = await reader.done('metrics');
  expect(all).toMatch(/^node_memory_MemAvailable_bytes\{node="node1"\} \d+$/m);
  const others = all.replace(/^.*node_memory_[A-Z].*\n/gm, '');
  expect(promtool(['check', 'metrics'], others)).toEqual({ status: 0, output: '' });
});

test('without quorum, the remaining nodes are still reported, and a manager still relays for the worker', async () => {
  await expect.poll(() => scrape('/nodes/node1/metrics'), POLL).toContain('belt_session_open 1');
  await site.done('kill --force mg[0:1]');
  await expect.poll(() => scrape('/metrics'), POLL).toMatch(/belt_quorum_margin -1\n[\s\S]*belt_has_leader 0/);
  await expect.poll(() => scrape('/nodes/node1/metrics'), POLL).toContain('belt_session_open 0');
  expect(await scrape('/nodes/mg0/metrics')).toBe('status 502');
  const { code, stdout, stderr } = await reader.belt(['metrics']);
  expect([code, stderr]).toEqual([3, expect.stringContaining('No metrics from mg[0:1]')]);
  expect(stdout).toMatch(/belt_scrape_success\{node="mg0"\} 0[\s\S]*node_load1\{node="node1"\}/);
}, 240_000);

test('Ctrl-C ends the server', async () => {
  server.kill('SIGINT');
  await once(server, 'exit');
  await expect(fetch(`${url}/metrics`)).rejects.toThrow();
});
