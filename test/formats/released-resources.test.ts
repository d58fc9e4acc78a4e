/** The domains, DNS records, disks, logs, invitations and restore history of released versions open whole. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';

import { directoryFiles } from '../../src/files/file-store.ts';
import { listObjects, logFolder, readObject } from '../../src/operations/logs/log-objects.ts';
import { readPositions } from '../../src/operations/logs/positions.ts';
import { collectorRecord, logStoreRecord } from '../../src/operations/logs/records.ts';
import { ReportStore } from '../../src/swarm-agent/volumes/report-store.ts';
import { KeyRing } from '../../src/swarm/domains/key-ring.ts';
import * as domains from '../../src/swarm/domains/records.ts';
import { invitationsRecord } from '../../src/swarm/records/invitations.ts';
import { readDataHistory, readRestores } from '../../src/swarm/records/restores.ts';
import { readIdentities, recipientsOf } from '../../src/swarm/recovery/backup-keys.ts';
import { readDisks } from '../../src/swarm/volumes/disk-record.ts';
import { factsRecord } from '../../src/workspace/facts/learn.ts';
import { releasedData, releasedRecords } from './released.ts';

describe.each(['73b2d3bc'])('data of %s', (commit) => {
  let folder;
  let swarm;
  let stored;
  beforeEach(() => {
    folder = path.join(releasedData(commit).folder, 'engine');
    ({ swarm, stored } = releasedRecords(folder));
  });
  const text = (file) => readFileSync(path.join(folder, file), 'utf8');

  test.each(
    [
      domains.proxyRecord,
      domains.proxyKeysRecord,
      domains.proxyStateRecord,
      domains.domainsRecord,
      domains.dnsRecord,
      domains.dnsStateRecord,
      logStoreRecord,
      collectorRecord,
      invitationsRecord,
      factsRecord,
    ].map((record) => [record.name, record]),
  )('the record %s', async (name, record) => {
    const { version: _version, ...content } = stored(name);
    expect(await record.value(swarm)).toMatchObject(content);
  });

  test("a domain's certificate and its key", async () => {
    const ring = await KeyRing.open({ engine: async () => JSON.parse(text('configs.json')) });
    const [{ host, issued }] = await domains.certificatesRecord.read(swarm);
    const { chain, key } = ring.pairOf(issued);

    expect(host).toBe('shop.example.test');
    expect(new X509Certificate(chain).checkPrivateKey(createPrivateKey(key))).toBe(true);
    expect(ring.decrypt(stored('proxy-keys').account)).toContain('PRIVATE KEY');
  });

  test('a disk', async () => {
    expect(stored('disks').disks).toMatchObject([{ volume: 'files_data', state: 'current', node: 'mg0' }]);
    expect(await readDisks(swarm)).toMatchObject(stored('disks').disks);
  });

  test('the restore history', async () => {
    expect(stored('restore-history-0')).toMatchObject([{ name: 'shop_data' }]);
    expect(await readDataHistory(swarm)).toMatchObject(stored('restore-history-0'));
    expect(await readRestores(swarm)).toMatchObject({ cluster: null, data: [] });
  });

  test('stored logs', async () => {
    const identities = await readIdentities(text('log.key'), 'log.key');
    const [recipient] = await recipientsOf(identities);
    const store = directoryFiles(path.join(folder, 'logs', logFolder(recipient)), new AbortController().signal);

    const objects = await listObjects(store, 'services/shop_db', { since: '2000', until: '3000' });
    const lines = [];
    for (const object of objects.filter(({ isGap }) => !isGap))
      for await (const batch of readObject({ store, identities }, object, null)) lines.push(...batch);

    expect(lines.map((line) => line.text)).toEqual(['stored line', 'stored line']);
    expect(objects.filter(({ isGap }) => isGap)).toHaveLength(4);
    expect(await readPositions(store)).toMatchObject(JSON.parse(text(`logs/${logFolder(recipient)}/positions.json`)));
  });

  test("a manager's data reports", () => {
    const reports = new ReportStore(path.join(folder, 'mg0/data-reports.json'));
    expect(reports.page(null, ['node1']).reports).toMatchObject([{ name: 'node1', items: expect.any(Array) }]);
  });
});
