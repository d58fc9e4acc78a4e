/** What a manager leaves in an object store that accepts the upload and then fails. */
import { generateKeyPairSync } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { BackupRunner, type BackupRunnerOptions } from '../../../src/swarm-agent/control/backup-runner.ts';
import { ManualClock } from '../../clock.ts';

const [OLD, STRAY, NEW] = ['2026-12-20T01-00-00-000Z', '2026-12-20T02-00-00-000Z', '2026-12-20T03-00-00-000Z'];

let objects: Map<string, Buffer>;
/** Methods that the store's key may not use. */
let denied: string[];
let store: Server;
let runner: BackupRunner;

beforeEach(async () => {
  denied = [];
  objects = new Map([OLD, STRAY].map((name) => [`/backups/c1/${name}.age`, Buffer.from('older')]));
  store = createServer((request, response) => {
    const { method = '', url = '' } = request;
    void buffer(request).then((body) => {
      if (denied.includes(method)) return response.writeHead(403).end('<Message>Access Denied</Message>');
      if (method === 'PUT') objects.set(url, body);
      if (method === 'DELETE') objects.delete(url);
      return response.end(method === 'GET' ? objects.get(url) : '');
    });
  });
  await new Promise<void>((resolve) => store.listen(0, '127.0.0.1', resolve));
  const endpoint = `http://127.0.0.1:${(store.address() as AddressInfo).port}`;
  const recipients = [await identityToRecipient(await generateX25519Identity())];
  const places = [{ to: 's3://backups', nodes: [], endpoint, region: 'r' }];
  const schedule = { everyMs: 1, keep: 1, places, recipients, left: '', key: '{"id":"i","secret":"s"}' };
  const tables = {
    settings: new Map([['backup.schedule', { value: JSON.stringify(schedule) }]]),
    cluster: { id: 'c1', name: 'c' },
    operations: new Map(),
    authority: { roots: ['root'], generation: 1 },
    ...{ nodes: new Map(), certificates: new Map(), meshAddresses: new Map(), mesh: null },
  };
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' });
  runner = new BackupRunner({
    group: { state: { index: 7, tables }, epoch: 1 },
    clock: new ManualClock(),
    log: () => undefined,
    identity: { config: { clusterId: 'c1', machine: 'mg0' }, key, certificate: { pem: '' } },
    engine: { kind: 'none' },
    sealer: { open: (_purpose: string, text: string) => text },
    signal: AbortSignal.timeout(180_000),
  } as unknown as BackupRunnerOptions);
});
afterEach(() => {
  store.closeAllConnections();
  store.close();
});

async function runBackup(): Promise<{ state: string; says: string }> {
  const order = { name: NEW, index: 7, drop: [OLD], stray: [STRAY] } as Parameters<BackupRunner['start']>[0];
  await expect.poll(() => runner.start(order).state, { timeout: 60_000 }).not.toBe('working');
  return runner.start(order);
}
const names = (): string[] => [...objects.keys()].map((path) => path.slice('/backups/c1/'.length, -'.age'.length));

test('a successful backup deletes expired backups and the leftovers of failed attempts', async () => {
  expect(await runBackup()).toMatchObject({ state: 'done', says: '' });
  expect(names()).toEqual([NEW]);
});

test('deletes a backup that cannot be read back, and keeps the older ones', async () => {
  denied = ['GET'];
  expect(await runBackup()).toMatchObject({
    state: 'failed',
    says: expect.stringContaining('Access Denied') as string,
  });
  expect(names()).toEqual([OLD, STRAY]);
});

test('succeeds with a warning if older backups cannot be deleted', async () => {
  denied = ['DELETE'];
  expect(await runBackup()).toMatchObject({
    state: 'done',
    says: expect.stringMatching(/^failed to delete older backups: .*Denied/),
  });
  expect(names()).toEqual([OLD, STRAY, NEW]);
});
