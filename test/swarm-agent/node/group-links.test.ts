import { X509Certificate } from 'node:crypto';
import { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';

import { expect, test } from 'vitest';

import { systemClock } from '../../../src/concurrency/clock.ts';
import type { GroupOptions } from '../../../src/swarm-agent/member/running-group.ts';
import { GroupLinks } from '../../../src/swarm-agent/node/group-links.ts';
import { testPki } from '../transport/pki.ts';

const pki = testPki();

/** Returns the events for manager `b`, whose port is closed, until the failed connection is logged. */
async function logLines(isConnected: boolean): Promise<string[]> {
  const logged: string[] = [];
  const lines: string[] = [];
  const credentials = pki.issue('manager', 'a');
  const options = {
    cluster: 'c'.repeat(32),
    id: 'a',
    networks: [],
    managers: () => [],
    credentials: () => credentials,
    identify: pki.identify(),
    log: (line: string) => void lines.push(line),
  };
  const logPositions = {
    own: () => ({ log: 'x', last: 0, committed: 0 }),
    observe: () => null,
    onRollbackDetected: () => undefined,
  };
  const hooks = { onEpoch: () => undefined, nodes: () => undefined, logPositions };
  const links = new GroupLinks(options as unknown as GroupOptions, 0, systemClock, () => 0, hooks);
  const note = (what: string) => (member: string) => void logged.push(`${member} ${what}`);
  const network = links.connect(() => undefined, { connected: note('connected'), ended: note('ended') });
  if (isConnected) {
    const { cert, serial } = pki.issue('manager', 'b');
    const socket = new Duplex({ read: () => undefined, write: (_bytes, _encoding, done) => done() });
    Object.assign(socket, { getPeerX509Certificate: () => new X509Certificate(cert) });
    links.accept(socket as unknown as TLSSocket, { role: 'manager', name: 'b', serial, cluster: options.cluster });
  }
  network.setPeers([{ id: 'b', address: '127.0.0.1:1', voter: true }]);
  while (lines.length === 0) await sleep(5);
  network.close();
  return logged;
}

test('treats a manager with a closed port as stopped, unless its inbound connection is open', async () => {
  expect(await logLines(false)).toEqual(['b ended']);
  expect(await logLines(true)).toEqual([]);
});
