/** A store that belt 0.9.0 has written, and the cost of a long history. Real agents and MinIO. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { openStore } from '../../src/operations/store/store-client.ts';
import { releasedProgram } from '../release/released-agent.ts';
import { startTeam } from './team.ts';

const SLOW = { timeout: 900_000 };

let team;
let released;
beforeAll(async () => {
  team = await startTeam({ topology: '1/1', workers: 0 });
  released = await releasedProgram(team.root, '958c7034');
}, 300_000);
afterAll(() => team?.close(), 60_000);

test('the folders and the store of 0.9.0 continue, and that release then leaves the store alone', SLOW, async () => {
  const old = (checkout, command) => checkout.shell(`${released} ${command}`);
  const [laptop, closed, reader] = ['admin', 'bob', 'review'].map(team.checkout);
  expect(await old(laptop, 'apply --yes')).toMatchObject({ code: 0 });
  for (const checkout of [closed, reader]) expect(await old(checkout, 'swarm nodes')).toMatchObject({ code: 0 });
  for (const command of ['backup create --to s3://backups/shop', 'ssh-key rotate --yes'])
    expect(await old(laptop, command)).toMatchObject({ code: 0 });

  await team.job('ci', 'ssh-key rotate --yes');
  for (const checkout of [laptop, closed, team.checkout('admin')]) {
    expect((await checkout.done('exec mg0 -- true')).stderr).not.toContain('store');
    await checkout.done('backup verify');
  }
  expect((await old(team.checkout('ci'), 'apply --yes')).stderr).toMatch(/newer/);

  team.file.members.review = undefined;
  await team.job('ci', 'apply --yes');
  expect((await reader.belt('swarm nodes')).stderr).toContain('revoked');
});

async function costOfIp() {
  await team.job('ci', 'ip mg0');
  const cost = { requests: [], bytes: 0 };
  team.proxy.onAnswer = (method, url, upstream) => {
    cost.requests.push(`${method} ${url.replace(/\d{10}/, 'N')}`);
    cost.bytes += Number(upstream.headers['content-length']);
  };
  await team.job('ci', 'ip mg0');
  team.proxy.onAnswer = undefined;
  return cost;
}

test('belt ip costs the same after 5,000 more revisions', SLOW, async () => {
  const short = await costOfIp();

  const writer = team.checkout('ci');
  await writer.done('ls');
  const signingKey = readFileSync(path.join(writer.keys, 'store.key'), 'utf8');
  const store = await openStore(writer.workspace(), team.file.store);
  let head = await store.newest();
  for (let count = 0; count < 5_000; count += 1) head = { ...head, ...(await store.append(head, head, signingKey)) };

  const long = await costOfIp();
  console.log(`belt ip: ${short.bytes} and ${long.bytes} bytes in ${long.requests.length} requests`);
  expect(long.requests).toEqual(short.requests);
  expect(Math.abs(long.bytes / short.bytes - 1)).toBeLessThan(0.1);
  expect((await writer.done('ls')).stderr).toBe('');
});
