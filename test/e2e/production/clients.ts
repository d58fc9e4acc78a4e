/** The users of the stack `app`: requests through the load balancer, and writes to the database. */
import { appendFileSync, readFileSync } from 'node:fs';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';

import { PostgresWriter, query } from '../postgres.ts';
import { eventually } from './cluster.ts';

/** Lists the ID of every row that the database has acknowledged in any chapter. */
const LEDGER = 'acknowledged.txt';
const numbers = (lines) => lines.trim().split('\n').map(Number);

/** Sends one request on a new connection, without a retry. Returns the page, or what went wrong. */
const request = (host) =>
  new Promise((resolve, reject) => {
    const options = { host, agent: false, signal: AbortSignal.timeout(30_000) };
    get(options, (answer) => resolve(text(answer))).on('error', reject);
  }).then(
    (page) => page.trim(),
    (error) => `failed at ${new Date().toISOString()}: ${error.message}`,
  );

export const balancer = async (cluster) => (await cluster.read('lb ls'))[0];

/** Waits until the workers are the balancer's only members, and healthy. Returns its address. */
export async function awaitMembers(cluster) {
  const expected = (await cluster.workers()).map((name) => `${name} healthy`).sort();
  return eventually(`the balancer has ${expected}`, async () => {
    const { members, address } = await balancer(cluster);
    return `${members.map(({ name, health }) => `${name} ${health}`).sort()}` === `${expected}` && address;
  });
}

/** Checks that the balancer alternates between both workers. */
export async function expectPages(cluster) {
  const address = await awaitMembers(cluster);
  const workers = (await cluster.workers()).sort();
  const pages = [];
  // haproxy finishes its current round before it uses a member that has just come up.
  while (pages.length < 40) pages.push(await request(address));
  expect(new Set(pages)).toEqual(new Set(workers));
  expect(pages.slice(-2).sort()).toEqual(workers);
}

/** Runs `act` while two clients send requests, none of which may fail. */
export async function withRequests(cluster, act) {
  const { address } = await balancer(cluster);
  const answers = [];
  let isOver = false;
  const client = async () => {
    for (; !isOver; await delay(20)) answers.push(await request(address));
  };
  const clients = Promise.all([client(), client()]);
  try {
    await act();
  } finally {
    isOver = true;
    await clients;
  }
  console.log(`${answers.length} requests`);
  expect(new Set(answers)).toEqual(new Set(await cluster.workers()));
}

export async function databaseNode(cluster) {
  const pinned = (await cluster.nodes()).filter(({ labels }) => 'belt.volume.app_data' in labels);
  expect(pinned).toHaveLength(1);
  return pinned[0].name;
}

/** Runs `act` under writes. The database must then accept more, and have every row that it ever acknowledged. */
export async function withWrites(cluster, act = async () => {}) {
  const address = (await cluster.belt(`ip ${await databaseNode(cluster)}`)).trim();
  const send = (statement) => eventually('PostgreSQL answers', () => query(address, statement));
  appendFileSync(cluster.file(LEDGER), '');
  const ledger = () => numbers(readFileSync(cluster.file(LEDGER), 'utf8'));
  // IDs continue from the ledger, so that a new row cannot stand in for a lost one.
  const writer = new PostgresWriter([address], ledger().at(-1) + 1);
  try {
    await act();
    const before = writer.acknowledged.length;
    await eventually('more rows', async () => writer.acknowledged.length > before + 2);
  } finally {
    await writer.stop();
    appendFileSync(cluster.file(LEDGER), writer.acknowledged.map((id) => `${id}\n`).join(''));
  }
  const rows = new Set(numbers(await send('select id from rows')));
  expect(ledger().filter((id) => !rows.has(id))).toEqual([]);
  return writer;
}

/** Takes the rows that `writer` got acknowledged after `time` off the ledger, because a restore may lose those. */
export function forgetWritesAfter(cluster, writer, time) {
  const kept = numbers(readFileSync(cluster.file(LEDGER), 'utf8')).filter((id) => (writer.times.get(id) ?? 0) < time);
  cluster.write(LEDGER, `${kept.join('\n')}\n`);
}
