/** The relay on real loopback sockets. iptables is only recorded here; test/e2e/crash.large.ts uses real engines. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { PromotionRelay } from '../../../src/swarm-agent/engine/promotion-relay.ts';

async function setUp(state) {
  const root = mkdtempSync(`${tmpdir()}/belt-relay-`);
  mkdirSync(`${root}/swarm`);
  writeFileSync(`${root}/swarm/docker-state.json`, state);
  const manager = createServer((socket) => socket.on('error', () => undefined).pipe(socket)).listen(0, '127.0.0.1');
  await once(manager, 'listening');
  onTestFinished(() => {
    manager.close();
    rmSync(root, { recursive: true });
  });
  const nat = { rules: '' };
  const run = async (program, _args, input) => {
    if (program !== 'iptables-save') nat.rules = input;
    return nat.rules;
  };
  const relay = new PromotionRelay(run, manager.address().port);
  return { nat, update: (managers) => relay.update(managers, root) };
}

test.each([
  ['the promotion is complete', []],
  ['the original manager returns', ['127.0.0.1', '192.0.2.1']],
])('relays to a reachable manager, and closes the connections when %s', async (_when, managers) => {
  const { nat, update } = await setUp('{"RemoteAddr":"192.0.2.1:2377"}');
  await update(['127.0.0.1']);
  const [, port] = /-d 192\.0\.2\.1\/32 .* 127\.0\.0\.1:(\d+)/.exec(nat.rules);
  const client = connect(Number(port), '127.0.0.1');
  await update(['127.0.0.2', '127.0.0.1']);
  client.write('join');
  expect(String(await once(client, 'data'))).toBe('join');
  await Promise.all([once(client, 'close'), update(managers)]);
  expect(nat.rules).toBe('');
});

test.each([
  ['joined through a reachable manager', '{"RemoteAddr":"127.0.0.1:2377"}'],
  ['created the swarm', '{"RemoteAddr":""}'],
  ['has an unreadable state file', '{"Remote'],
])('redirects nothing if the engine %s', async (_what, state) => {
  const { nat, update } = await setUp(state);
  await update(['127.0.0.1']);
  expect(nat.rules).toBe('');
});
