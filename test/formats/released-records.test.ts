/** Cluster records, stack releases, volume backups and controller files of released versions open whole. */
import { execFileSync } from 'node:child_process';
import { createReadStream, globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';
import { beforeEach, describe, expect, test } from 'vitest';

import { GroupState } from '../../src/operations/declaration/group-state.ts';
import { rememberPlaces } from '../../src/operations/backup-store/store-access.ts';
import { decodeToken } from '../../src/operations/tokens/token-value.ts';
import { decodeGrant } from '../../src/planning/tokens/grant.ts';
import { readBackupState } from '../../src/swarm/backups/record.ts';
import { noticesRecord } from '../../src/swarm/notify/record.ts';
import { readDataRecord } from '../../src/swarm/volumes/data-record.ts';
import { activityRecord, readInstallation } from '../../src/swarm/controller/record.ts';
import { decryptSecrets } from '../../src/swarm/controller/secrets.ts';
import { readCatalog } from '../../src/swarm/images/catalog.ts';
import { readSharedMachines } from '../../src/swarm/records/shared-machines.ts';
import { readIdentities } from '../../src/swarm/recovery/backup-keys.ts';
import { readReleases } from '../../src/swarm/stacks/releases.ts';
import { Checksum, decrypt, readManifest } from '../../src/swarm/volumes/backup-archive.ts';
import { readVolumeBackups } from '../../src/swarm/volumes/backup-record.ts';
import { releasedData, releasedRecords } from './released.ts';

describe.each(['078ddfa0', 'd74d8bfe', '73b2d3bc', 'b617b9f8'])('data of %s', (commit) => {
  let folder;
  beforeEach(() => {
    ({ folder } = releasedData(commit));
  });
  const text = (file) => readFileSync(path.join(folder, file), 'utf8');
  const json = (file) => JSON.parse(text(file));
  const recordsOf = (cluster) => releasedRecords(path.join(folder, cluster));

  test("the controller's records", async () => {
    const { swarm, stored } = recordsOf('controller');
    expect(await readInstallation(swarm)).toMatchObject({ ...stored('controller'), everyMs: 1_000 });
    expect((await activityRecord.read(swarm)).value).toMatchObject({ ...stored('controller-activity'), active: 'mg0' });
    expect(await readSharedMachines(swarm)).toMatchObject(stored('machines-0'));
    expect((await GroupState.read(swarm)).current.groups).toMatchObject(stored('groups').groups);
  });

  test("the controller's secrets", () => {
    const secrets = decryptSecrets(text('controller/secrets'), text('controller/key').trim());
    expect(secrets).toMatchObject({ cluster: 'default', env: { TOKEN: 'throwaway' }, hook: null });
    expect(atob(secrets.files['project/.belt/default/ssh_key'])).toContain('PRIVATE KEY');
  });

  test('backups.json', () => {
    const before = json('controller/backups.json');
    expect(before).toMatchObject([{ nodes: ['mg0'] }]);
    rememberPlaces({ consents: new Set() }, { folder: path.join(folder, 'controller') }, []);
    expect(json('controller/backups.json')).toEqual(before);
  });

  test('the image catalog and the volume backup record', async () => {
    const { swarm, stored } = recordsOf('engine');
    expect(await readCatalog(swarm)).toMatchObject(stored('images').images);
    expect(await readVolumeBackups(swarm)).toMatchObject(stored('volume-backups'));
  });

  test('stack releases', async () => {
    const configs = json('engine/configs.json').filter(({ Spec }) => Spec.Labels['belt.release.stack'] === 'shop');
    const releases = await readReleases({ engine: async () => configs }, 'shop');
    expect(releases).toMatchObject([1, 2, 3].map((number) => ({ stack: 'shop', number, status: 'deployed' })));
    for (const { ID, Spec } of configs)
      expect(releases.find(({ id }) => id === ID)).toMatchObject(
        JSON.parse(gunzipSync(Buffer.from(Spec.Data, 'base64'))),
      );
  });

  test('a volume backup', async () => {
    const [file, archive] = ['json', 'age'].map(
      (ending) => globSync(`engine/saved/**/*.${ending}`, { cwd: folder }).sort()[0],
    );
    const trust = { roots: [text('engine/cluster/ca.crt')], revoked: new Set() };
    const manifest = readManifest(text(file), file, json('engine/cluster/state.json').body.cluster.id, trust);
    expect(manifest).toMatchObject({ ...json(file).manifest, volume: 'shop_data', node: 'mg0' });
    const checksum = new Checksum();
    const identities = await readIdentities(text('engine/cluster/backup.key'), 'backup.key');
    const plain = decrypt(checksum.of(createReadStream(path.join(folder, archive))), identities, archive);
    const input = Buffer.concat(await Array.fromAsync(plain));
    expect(checksum.sha256).toBe(manifest.sha256);
    expect(execFileSync('tar', ['-xzO'], { input, encoding: 'utf8' })).toBe('kept\n');
  });
});

describe.each([
  ['d74d8bfe', 'default'],
  ['73b2d3bc', 'recorded'],
  ['b617b9f8', 'recorded'],
])('data of %s', (commit, cluster) => {
  const recordsOf = (cluster) => releasedRecords(path.join(releasedData(commit).folder, cluster));

  test('the data record and the backup record', async () => {
    const { swarm, stored } = recordsOf('engine');
    const { part: _part, ...entry } = stored('data-0').find(({ name }) => name === 'shop_data');
    expect(entry.copies).toMatchObject([{ node: 'node1', state: 'current', pinned: true }]);
    expect((await readDataRecord(swarm)).get('shop_data')).toMatchObject(entry);
    expect(await readBackupState(swarm)).toMatchObject(stored('backups'));
  });

  test('an open notice', async () => {
    const { swarm, stored } = recordsOf('controller');
    expect(stored('notices').problems).toMatchObject([{ id: 'group/web', state: 'sent' }]);
    expect((await noticesRecord.read(swarm)).value).toMatchObject(stored('notices'));
  });

  test('a deploy token', () => {
    const token = decodeToken(readFileSync(path.join(releasedData(commit).folder, 'engine/token'), 'utf8'));
    expect(token).toMatchObject({ cluster, managers: { mg0: expect.any(String) } });
    expect(decodeGrant(token.facts.grant)).toEqual({ stacks: ['shop'], allow: ['port=443'] });
  });
});

test('a volume manifest of version 2, from 6212358b', () => {
  const { folder } = releasedData('6212358b');
  const text = (file) => readFileSync(path.join(folder, file), 'utf8');
  const { version, manifest } = JSON.parse(text('written/manifest.json'));
  const trust = { roots: [text('.belt/default/ca.crt')], revoked: new Set() };

  expect([version, manifest.consistency]).toEqual([2, 'dump']);
  expect(readManifest(text('written/manifest.json'), 'manifest', manifest.clusterId, trust)).toMatchObject(manifest);
});
