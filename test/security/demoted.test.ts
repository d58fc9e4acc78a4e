/**
 * Threat: authorization that is checked only once. A demoted or removed manager keeps the Raft connections that it
 * opened earlier.
 */
import { connect, type TLSSocket } from 'node:tls';
import { once } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { encodeFrame } from '../../src/swarm-agent/protocol/frames.ts';
import { encodeMessages, HELLO_FRAME, PING_FRAME } from '../../src/swarm-agent/transport/raft-codec.ts';
import { Harness, leaderOf, until, type TestMachine } from '../swarm-agent/node/harness.ts';

let harness: Harness;
let managers: TestMachine[];
beforeAll(async () => {
  harness = new Harness();
  ({ managers } = await harness.cluster(3));
});
afterAll(() => harness.close());

/** Opens a Raft connection as the manager `from`. */
async function link(from: TestMachine, to: TestMachine): Promise<TLSSocket> {
  const [host = '', port = ''] = to.endpoint.address.split(':');
  const { key, certificate } = from.agent!.identity;
  const ca = [harness.ca.certificate];
  const credentials = { key, cert: certificate.pem, ca, checkServerIdentity: () => undefined };
  const socket = connect({ host, port: Number(port), ...credentials, ALPNProtocols: ['belt-raft/1'] });
  socket.on('error', () => undefined).resume();
  await once(socket, 'secureConnect');
  const hello = { group: `${harness.clusterId}/0`, from: certificate.name, to: to.agent!.identity.certificate.name };
  socket.write(encodeFrame(HELLO_FRAME, JSON.stringify(hello)));
  return socket;
}

test('a demoted manager cannot send Raft messages over its existing connections', async () => {
  const [first, second, demoted] = managers as [TestMachine, TestMachine, TestMachine];
  const id = demoted.agent!.identity.certificate.name;
  const links = [await link(demoted, first), await link(demoted, second)];
  const pingTimer = setInterval(() => {
    for (const socket of links) socket.write(encodeFrame(PING_FRAME, 'null'));
  }, 200);
  await harness.stop(demoted);
  await until(() => leaderOf([first, second]), 'another manager is the leader');
  await harness.client.cluster([first.endpoint, second.endpoint], 'nodes.demote', { node: 'mg2' });
  const raft = () => [first, second].map(({ agent }) => agent!.manager!.group.status());
  await until(
    () => raft().every(({ membership }) => membership.members.length === 2),
    'the demoted manager has left the Raft group',
  );
  const before = raft().map(({ term }) => term);
  const to = { from: id, to: '', term: 1_000_000 };
  const forged = { type: 'append-reply', ...to, ok: false, index: 0, conflictTerm: 0, conflictIndex: 0 } as const;
  clearInterval(pingTimer);
  // A manager closes its end once it has refused the link or read all that was sent.
  for (const socket of links) socket.resume().end(encodeMessages([forged]));
  await until(() => links.every(({ closed }) => closed), 'the managers have closed the links');
  expect(raft().map(({ term }) => term)).toEqual(before);
  for (const socket of links) socket.destroy();
});
