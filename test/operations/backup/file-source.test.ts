/** A restore from separate files must find, and trust, every volume backup. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { createAuthority } from '../../../src/certs/authority.ts';
import { storeAccess } from '../../../src/operations/backup-store/store-access.ts';
import { addRetired } from '../../../src/operations/backup-store/backup-trust.ts';
import { fileSource, openCopy } from '../../../src/operations/recovery/restore/source.ts';
import { stampOf } from '../../../src/planning/volumes/backups.ts';
import { signerIn } from '../../../src/swarm/recovery/backup-keys.ts';
import { signManifest } from '../../formats/old-writer.ts';
import { ownCertificate } from '../../../src/workspace/cluster-credentials.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { newCluster } from '../../../src/workspace/new-cluster.ts';
import { agentCache } from '../../../src/workspace/swarm-session.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';

let cwd, ws, files, clusterId, at;

beforeEach(async () => {
  cwd = mkdtempSync(`${tmpdir()}/belt-find-`);
  writeFileSync(`${cwd}/.belt.yml`, '');
  ws = new Workspace(
    { cwd, env: { HOME: cwd, BELT_OPERATOR: 'controller.mg0' }, now: Date.now, signal: new AbortController().signal },
    SILENT,
    {},
    'test',
  );
  await newCluster(ws.home, 'default', 'test', ws.ports);
  [files, clusterId, at] = [ws.cluster().files, ws.cluster().tag.clusterId, Date.now()];
  const folder = `${cwd}/elsewhere/${clusterId}/volumes/db`;
  const manifest = {
    clusterId,
    volume: 'db',
    node: 'n1',
    takenAt: new Date(at).toISOString(),
    labels: {},
    kb: 1,
    bytes: 1,
    sha256: '',
  };
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/${stampOf(at)}_n1.json`, signManifest(manifest, signerIn(files)));
});
afterEach(() => rmSync(cwd, { recursive: true }));

/** The time of the backup that a restore would use, or the code of its error. */
async function found(more) {
  const agents = { clusterId, nodes: [{ name: 'n1', engine: 'docker', labels: {} }] };
  const backup = {
    agents,
    machines: [],
    excluded: { volumes: [], images: [], omitted: 1 },
    folder: { volumeDestinations: [`${cwd}/elsewhere`] },
    ...more,
  };
  const source = await fileSource(ws, { backup, file: 'a.age', isChosen: true, beside: null, resume: [] }, {});
  return openCopy(ws, { source, request: {} }, source.copies[0]).then(
    ({ takenAt }) => takenAt,
    ({ code }) => code,
  );
}

test("a volume beyond the backup's list is found in the destination that the backup names", async () => {
  expect(await found()).toBe(at);
});

test('a newer backup replaces the deleted one that belonged to the file', async () => {
  expect(
    await found({ volumes: { to: null, stamp: stampOf(at - 1000), volumes: [{ volume: 'db', node: 'n1' }] } }),
  ).toBe(at);
});

test.each([
  ['after', 600_000],
  ['before', -600_000],
])('a CA that was retired %s the store received the backup', async (when, offset) => {
  addRetired(files, [{ root: readFileSync(files.caCertificate, 'utf8'), at: at + offset }]);
  writeFileSync(files.caCertificate, createAuthority(clusterId, at, 2).certificate);
  expect(await found()).toBe(when === 'after' ? at : 'refused');
});

test.each([
  ['after', 1000],
  ['before', -1000],
])('a controller that was revoked %s the backup', async (when, offset) => {
  const { serial, name } = ownCertificate(files);
  agentCache(files).learnRevoked(
    [{ serial, name, role: 'operator', revokedAt: new Date(at + offset).toISOString() }],
    null,
    at + 2000,
  );
  expect(await found()).toBe(when === 'after' ? at : 'refused');
});

test("the store's settings and those of the ec2 driver do not disturb each other", async () => {
  const own = { BELT_BACKUP_ACCESS_KEY_ID: 'store', BELT_BACKUP_SECRET_ACCESS_KEY: 's' };
  Object.assign(ws.ports.env, own, {
    AWS_ACCESS_KEY_ID: 'cloud',
    AWS_SESSION_TOKEN: 't',
    AWS_ENDPOINT_URL: 'http://store.test',
    AWS_REGION: 'auto',
  });
  expect(await storeAccess(ws, 's3://backups')).toEqual({
    endpoint: 'http://store.test',
    region: 'auto',
    key: { id: 'store', secret: 's' },
  });
  expect(await ws.settings()).toMatchObject({ driver: 'local' });
});
