/** Backups to MinIO behind TLS with a private CA, and to SeaweedFS. Every endpoint is on loopback. */
import { execFile } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';

import { readWhole } from '../../src/files/file-store.ts';
import { filesAt, testStore } from '../../src/operations/backup-store/store-access.ts';
import { BELT } from '../program.ts';
import { LOOPBACK_ONLY, SHARED_CACHE } from '../shared-cache.ts';
import { KEY, startMinioWithTls, startSeaweed } from './servers.ts';

vi.setConfig({ testTimeout: 400_000, hookTimeout: 300_000 });
const root = mkdtempSync(path.join(tmpdir(), 'belt-stores-'));
const stores = {};

beforeAll(async () => {
  stores.minio = await startMinioWithTls(`${root}/minio`);
  stores.seaweed = await startSeaweed(`${root}/seaweed`);
});
afterAll(async () => {
  for (const store of Object.values(stores)) await store.stop();
  rmSync(root, { recursive: true, force: true });
});

/** Opens a URL with values that were pasted with their line breaks. */
function open(name, url, overrides = {}, notes = []) {
  const env = {
    BELT_BACKUP_ENDPOINT: `${stores[name].url}/\n`,
    BELT_BACKUP_ACCESS_KEY_ID: `${KEY.id}\n`,
    BELT_BACKUP_SECRET_ACCESS_KEY: `${KEY.secret}\r`,
    AWS_CA_BUNDLE: stores[name].ca,
    ...overrides,
  };
  const ws = {
    ports: { env, cwd: root },
    signal: new AbortController().signal,
    tell: (_code, text) => notes.push(text),
  };
  return filesAt(ws, url, { shared: {} });
}
const list = async (name, overrides) => (await open(name, 's3://backups/empty', overrides)).list('');

describe.each(['minio', 'seaweed'])('%s', (name) => {
  test('stores a multipart upload, and lists more than one page', async () => {
    const files = await open(name, 's3://backups/many');
    const large = randomBytes(9 << 20);
    await files.write('large', [large]);
    expect((await readWhole(files, 'large', large.length)).equals(large)).toBe(true);

    for (let batch = 0; batch < 101; batch += 1)
      await Promise.all(Array.from({ length: 10 }, (_, at) => files.put(`small/${batch}-${at}`, Buffer.from('a'))));
    await files.remove('missing');
    expect(await files.list('', true)).toHaveLength(1011);
    expect((await files.list('')).map((one) => one.name).sort()).toEqual(['large', 'small/']);
  });

  test('works with Object Lock, and warns once that deleting frees no space', async () => {
    await stores[name].request('PUT', '/locked', '--header', 'x-amz-bucket-object-lock-enabled: true');
    const rule =
      '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>';
    expect(await stores[name].request('PUT', '/locked?object-lock=', ...withBody(rule))).toBe('');

    const notes = [];
    const files = await open(name, 's3://locked/shop', {}, notes);
    for (const text of ['old', 'new']) await files.put('inventory.json', Buffer.from(text));
    expect(String(await readWhole(files, 'inventory.json', 10))).toBe('new');
    await testStore(files);
    await files.remove('inventory.json');
    expect(await files.list('')).toEqual([]);
    expect(notes).toEqual([expect.stringContaining('lifecycle rule')]);
  });

  test.each(['BELT_BACKUP_ACCESS_KEY_ID', 'BELT_BACKUP_SECRET_ACCESS_KEY'])('names a wrong %s', async (variable) => {
    const error = await list(name, { [variable]: 'mistaken' }).catch((failure) => failure);
    expect(JSON.stringify({ ...error })).toContain(variable);
  });

  test('names an endpoint that includes the bucket', async () => {
    await expect(list(name, { BELT_BACKUP_ENDPOINT: `${stores[name].url}/backups` })).rejects.toThrow(
      'must not include the bucket',
    );
  });
});

function withBody(text) {
  const headers = [
    'content-type: application/xml',
    `content-md5: ${createHash('md5').update(text).digest('base64')}`,
    `x-amz-content-sha256: ${createHash('sha256').update(text).digest('hex')}`,
  ];
  return ['--data-binary', text, ...headers.flatMap((header) => ['--header', header])];
}

test("recognizes MinIO's quota", async () => {
  const { request } = stores.minio;
  await request('PUT', '/small');
  const quota = JSON.stringify({ quota: 1000, size: 1000, quotatype: 'hard' });
  expect(await request('PUT', '/minio/admin/v3/set-bucket-quota?bucket=small', ...withBody(quota))).toBe('');
  await expect((await open('minio', 's3://small')).put('a', randomBytes(2000))).rejects.toMatchObject({ code: 'disk' });
});

test('trusts a private CA only if a setting names it', async () => {
  const { ca } = stores.minio;
  await expect(list('minio', { AWS_CA_BUNDLE: '' })).rejects.toThrow(/not trusted.*AWS_CA_BUNDLE/);
  await expect(list('minio', { AWS_CA_BUNDLE: 'missing' })).rejects.toThrow('Invalid AWS_CA_BUNDLE: failed to read');
  await expect(list('minio', { AWS_CA_BUNDLE: 'minio/ca.key' })).rejects.toThrow('no PEM certificate');
  for (const env of [
    { SSL_CERT_FILE: ca },
    { NODE_EXTRA_CA_CERTS: ca },
    { BELT_BACKUP_CA_BUNDLE: readFileSync(ca, 'utf8') },
  ])
    expect(await list('minio', { AWS_CA_BUNDLE: '', ...env })).toEqual([]);
});

/** Stands in for the SSO portal, and returns temporary credentials that MinIO has issued. */
async function startPortal() {
  const issued = await stores.minio.request(
    'POST',
    '/',
    '--aws-sigv4',
    'aws:amz:us-east-1:sts',
    '--data',
    'Action=AssumeRole&Version=2011-06-15',
  );
  const value = (tag) => new RegExp(`<${tag}>([^<]+)`).exec(issued)[1];
  const roleCredentials = {
    accessKeyId: value('AccessKeyId'),
    secretAccessKey: value('SecretAccessKey'),
    sessionToken: value('SessionToken'),
    expiration: Date.parse(value('Expiration')),
  };
  const portal = createServer((_request, response) => response.end(JSON.stringify({ roleCredentials })));
  await once(portal.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => portal.close().closeAllConnections());
  return `http://127.0.0.1:${portal.address().port}`;
}

test('the CLI uses AWS profiles, and a schedule takes the CA to the managers', async () => {
  const { minio, seaweed } = stores;
  const cwd = `${root}/home`;
  const key = `aws_access_key_id=${KEY.id}\naws_secret_access_key=${KEY.secret}`;
  const place = `endpoint_url=${minio.url}\nca_bundle=${minio.ca}`;
  const portal = await startPortal();
  mkdirSync(`${cwd}/.aws/sso/cache`, { recursive: true });
  writeFileSync(`${cwd}/key.json`, JSON.stringify({ Version: 1, AccessKeyId: KEY.id, SecretAccessKey: KEY.secret }));
  writeFileSync(`${cwd}/.aws/credentials`, `[default]\n${key}\n[plain]\n${key}\n`);
  writeFileSync(
    `${cwd}/.aws/config`,
    [
      `[default]\n${place}`,
      `[profile weed]\ncredential_process=cat key.json\nservices=weed\n[services weed]\ns3 =\n  endpoint_url = ${seaweed.url}`,
      `[profile sso]\n${place}\nsso_start_url=${portal}\nsso_region=us-east-1\nsso_account_id=1\nsso_role_name=ops`,
    ].join('\n'),
  );
  const env = { ...SHARED_CACHE, ...LOOPBACK_ONLY, PATH: process.env.PATH, HOME: cwd, AWS_ENDPOINT_URL_SSO: portal };
  const belt = async (line, more) =>
    (await promisify(execFile)(BELT, line.split(' '), { cwd, env: { ...env, ...more } })).stdout;
  const backups = async (more) => JSON.parse(await belt('backup ls --json', more));

  await belt('create 512mb mg0');
  onTestFinished(() => belt('rm mg0 --force --yes'));
  await belt('swarm init mg0');
  await seaweed.request('PUT', '/second');
  await belt('backup create --to s3://second/shop', { AWS_PROFILE: 'weed' });
  await belt('backup verify latest --read-data', { AWS_PROFILE: 'weed' });

  await belt('backup schedule --every 1h --to s3://backups/shop --yes');
  await expect(backups({ AWS_PROFILE: 'typo' })).rejects.toThrow('AWS profile typo not found');
  await expect(backups({ AWS_PROFILE: 'sso' })).rejects.toThrow('aws sso login --profile sso');

  const login = JSON.stringify({ accessToken: 'token', expiresAt: new Date(Date.now() + 3_600_000) });
  writeFileSync(`${cwd}/.aws/sso/cache/${createHash('sha1').update(portal).digest('hex')}.json`, login);
  expect(await backups({ AWS_PROFILE: 'sso' })).toMatchObject([{ status: 'complete' }]);

  // OpenSSL's variable for the directory of the system's CAs.
  expect(await backups({ AWS_PROFILE: 'plain', SSL_CERT_DIR: path.dirname(minio.ca) })).toHaveLength(1);

  rmSync(`${cwd}/.belt/default/backup.key`);
  await expect(backups()).rejects.toThrow(/Copy the key(?!.*rebuild)/s);
});
