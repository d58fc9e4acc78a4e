/** Formats carry a version, files without one still open, and files of a newer belt are reported as newer. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';
import { packTar } from 'modern-tar';
import * as v from 'valibot';
import { expect, onTestFinished, test } from 'vitest';

import { loadRecords } from '../../drivers/local/machine-record.ts';
import { unwrapKey } from '../../src/certs/wrapped-key.ts';
import type { Clock } from '../../src/concurrency/clock.ts';
import { clusterClaim, Consents } from '../../src/config/consent.ts';
import { type Home, readCurrent } from '../../src/state/home.ts';
import { decodeState } from '../../src/state/state-file.ts';
import { PendingCertificates } from '../../src/swarm-agent/control/pending-certificates.ts';
import { AgentFiles } from '../../src/swarm-agent/identity/files.ts';
import { encodeRevoked } from '../../src/swarm-agent/identity/revoked-file.ts';
import { recover } from '../../src/swarm-agent/log/recovery.ts';
import { encodeSegmentHeader, segmentName } from '../../src/swarm-agent/log/segment.ts';
import { LogMemory } from '../../src/swarm-agent/node/log-memory.ts';
import { Revoked } from '../../src/schemas/revoked.ts';
import { readEpochs, writeEpochs } from '../../src/swarm-agent/recovery/epoch-file.ts';
import { ReportStore } from '../../src/swarm-agent/volumes/report-store.ts';
import { agentCacheIn } from '../../src/swarm/client/agent-cache.ts';
import { decodeBackup } from '../../src/swarm/recovery/backup-file.ts';
import { readIdentities, recipientsOf, encrypt } from '../../src/swarm/recovery/backup-keys.ts';
import { CrashSite } from '../crash/crash.ts';
import { releasedData } from './released.ts';
import { Claims } from '../../drivers/generic/claims.ts';
import { placeClaims } from '../../src/operations/backup-store/store-access.ts';
import { decryptSecrets, encryptSecrets } from '../../src/swarm/controller/secrets.ts';
import { knownDestinations } from '../../src/operations/backup-store/volume-storage.ts';

const NEWER = '{ "anything": [], "version": 99 }';
const newer = expect.objectContaining({ code: 'state_newer' });
const clock = {} as Clock;
const claim = clusterClaim('shop', 'key');

function folderWith(file: string, text: string): string {
  const site = new CrashSite();
  onTestFinished(() => site.remove());
  mkdirSync(path.dirname(path.join(site.folder, file)), { recursive: true, mode: 0o700 });
  writeFileSync(path.join(site.folder, file), text);
  return site.folder;
}

test.each<[string, (folder: string) => unknown, string?]>([
  ['agents.json', agentCacheIn],
  ['current', (folder) => readCurrent({ folder } as Home)],
  ['.config/belt/consents', (HOME) => new Consents({ HOME }).add([claim])],
  ['etc/belt/agent.json', (root) => new AgentFiles(root).config()],
  ['var/lib/belt/node.json', (root) => new AgentFiles(root).node()],
  ['var/lib/belt/endpoints.json', (root) => new AgentFiles(root).endpoints()],
  ['var/lib/belt/join.json', (root) => new AgentFiles(root).joinNonce(() => '')],
  ['var/lib/belt/pki/revoked.json', (root) => new AgentFiles(root).revoked()],
  ['var/lib/belt/pki/revoked.json', (root) => new AgentFiles(root).revoked(), '[["0",0,{"version":3}],{}]'],
  ['backups.json', (folder) => placeClaims({ folder })],
  ['volume-backups.json', (folder) => knownDestinations({ cluster: () => ({ files: { folder } }) })],
  ['epoch.json', readEpochs],
  ['pending.jsonl', (folder) => new PendingCertificates(path.join(folder, 'pending.jsonl'))],
  ['memory.json', (folder) => new LogMemory(folder, 0, clock)],
  ['data-reports.json', (folder) => new ReportStore(path.join(folder, 'data-reports.json'))],
])('%s of a newer belt is reported as newer and left unchanged', (file, read, text = NEWER) => {
  const folder = folderWith(file, text);
  expect(() => read(folder)).toThrow(newer);
  expect(readFileSync(path.join(folder, file), 'utf8')).toBe(text);
});

test('a machine of the local driver that a newer belt created is reported as newer', async () => {
  await expect(loadRecords(folderWith('machines/l-0123456789abcdef/machine.json', NEWER))).rejects.toEqual(newer);
});

test("a host claim and the controller's secrets of a newer belt are reported as newer", async () => {
  await expect(new Claims(folderWith('host_22.json', NEWER)).all()).rejects.toEqual(newer);
  const key = 'ab'.repeat(32);
  expect(() => decryptSecrets(encryptSecrets(JSON.parse(NEWER), key), key)).toThrow(newer);
});

test('a Raft log segment is newer only if its header is intact', () => {
  const bytes = encodeSegmentHeader({ number: 1, firstSequence: 1 });
  const read = () => recover('raft', [{ name: segmentName(1), bytes }]);
  bytes.write('BELTLOG2');
  expect(read).toThrow(expect.objectContaining({ code: 'log_corrupt' }));
  bytes.writeUInt32LE(crc32(bytes.subarray(0, 24)), 24);
  expect(read).toThrow(newer);
});

test('a state file, backup or encrypted key of a newer belt is newer, whatever else has changed in it', () => {
  expect(() => decodeState('{"format":"belt-state","version":99}', 'file')).toThrow(newer);
  expect(() => decodeBackup('{"format":"belt-backup","version":99}', 'file')).toThrow(newer);
  const key = `-----BEGIN BELT WRAPPED KEY-----\n${btoa(NEWER)}\n-----END BELT WRAPPED KEY-----\n`;
  expect(() => unwrapKey(key, 'passphrase')).toThrow(newer);
});

test.each([
  ['without a version opens', {}, 0, ''],
  ['of this version opens', { comment: 'belt-export 1' }, 0, ''],
  ['of a newer belt is reported as newer', { comment: 'belt-export 2' }, 1, 'was written by a newer version of belt'],
])('an exported cluster %s', async (_, pax, code, message) => {
  const cluster = path.join(releasedData('623212b7').folder, '.belt/default');
  const key = path.join(cluster, 'backup.key');
  const body = readFileSync(path.join(cluster, 'state.json'));
  const archive = await packTar([{ header: { name: 'state.json', size: body.length, pax }, body }]);
  const recipients = await recipientsOf(await readIdentities(readFileSync(key, 'utf8'), key));
  const site = new CrashSite();
  onTestFinished(() => site.remove());
  writeFileSync(path.join(site.folder, 'export.age'), await encrypt(archive, recipients));
  expect(await site.quick(`cluster import export.age --identity ${key}`)).toMatchObject({
    code,
    stderr: expect.stringContaining(message),
  });
});

test('epoch.json and memory.json open without a version, and are written with one', () => {
  const folder = folderWith('epoch.json', '{"epoch":2,"newer":3}');
  writeFileSync(path.join(folder, 'memory.json'), '{"epoch":2,"log":"ab","committed":7,"others":[]}');
  writeEpochs(folder, readEpochs(folder));
  const memory = new LogMemory(folder, 2, clock);
  memory.write(memory.committed);
  const read = (file: string) => JSON.parse(readFileSync(path.join(folder, file), 'utf8'));
  expect(read('epoch.json')).toEqual({ version: 1, epoch: 2, newer: 3 });
  expect(read('memory.json')).toEqual({ version: 1, epoch: 2, log: 'ab', committed: 7, others: [] });
});

test('consents open without a version, and a new file has one', () => {
  expect(
    new Consents({ HOME: folderWith('.config/belt/consents', `${claim.hash} cluster\n`) }).unrecorded([claim]),
  ).toEqual([]);
  const HOME = folderWith('other', '');
  new Consents({ HOME }).add([claim]);
  expect(readFileSync(path.join(HOME, '.config/belt/consents'), 'utf8')).toBe(`{"version":1}\n${claim.hash} cluster\n`);
  expect(new Consents({ HOME }).unrecorded([claim])).toEqual([]);
});

test('revoked.json still has the schema that agents of 0.2.0 require', () => {
  expect(v.parse(v.array(Revoked), JSON.parse(encodeRevoked([['ab', 5]])))).toEqual([
    ['0', 0],
    ['ab', 5],
  ]);
});
