/** Encrypted backups of belt's state and Docker's Swarm state: round trip, decryption keys and trust checks. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { gzipSync } from 'node:zlib';

import { packTar, unpackTar } from 'modern-tar';
import { afterAll, describe, expect, test } from 'vitest';

import { type Authority, createAuthority, readPem, signKey } from '../../../src/certs/authority.ts';
import { newKey } from '../../../src/certs/csr.ts';
import { factsOf } from '../../../src/certs/identity.ts';
import { isBeltError } from '../../../src/errors.ts';
import {
  checkFolder,
  encodeContents,
  packArchive,
  readArchive,
  type BackupSigner,
  type FullBackup,
} from '../../../src/swarm/recovery/backup-archive.ts';
import { encodeBackup } from '../../../src/swarm/recovery/backup-file.ts';
import {
  type Identities,
  validateRecipients,
  ownIdentities,
  readIdentities,
  recipientsOf,
  encrypt,
  decrypt,
} from '../../../src/swarm/recovery/backup-keys.ts';
import { packBackup } from '../../../src/swarm-agent/protocol/backup.ts';
import { MEMBER, packMembers } from '../../../src/swarm/recovery/encrypted-archive.ts';

const CLUSTER = 'c'.repeat(32);
const NOW = Date.parse('2026-01-01T00:00:00.000Z');
const folder = mkdtempSync(path.join(tmpdir(), 'belt-backup-'));
afterAll(() => rmSync(folder, { recursive: true }));

function signer(authority: Authority, role: 'operator' | 'manager' | 'worker'): BackupSigner {
  const { pem, publicKey } = newKey();
  const identity = { cluster: authority.cluster, role, name: 'alice' };
  return { key: pem, cert: signKey(authority, publicKey, identity, { nowMs: NOW }).certificate };
}

const ca = createAuthority(CLUSTER, NOW);
const operator = signer(ca, 'operator');
const files = async (...names: string[]): Promise<Uint8Array> =>
  gzipSync(await packTar(names.map((name) => ({ header: { name, size: 1 }, body: 'x' }))));

const BACKUP: FullBackup = {
  agents: {
    clusterId: CLUSTER,
    clusterName: 'prod',
    epoch: 2,
    index: 9,
    takenAt: new Date(NOW + 60_000).toISOString(),
    root: 'PEM',
    generation: 1,
    certificates: [],
    nodes: [],
    mesh: null,
  },
  docker: {
    facts: {
      machine: 'mg1',
      nodeId: 'n1',
      address: '10.0.0.2',
      locked: false,
      frozenMs: 12,
      holds: { services: 2, networks: 2, configs: 1, secrets: 1 },
    },
    folder: await files('certificates/swarm-node.key', 'raft/wal-v3-encrypted/0.wal'),
  },
  machines: [],
};
const own = await ownIdentities(path.join(folder, 'backup.key'));
const encrypted = await encrypt(await packArchive(BACKUP, operator), await recipientsOf(own));
const removed = signer(ca, 'operator');
const revoked = new Set([factsOf(readPem(removed.cert)).serial]);
const open = (bytes: Uint8Array, roots: readonly string[] | null = [ca.certificate], keys: Identities = own) =>
  readArchive(bytes, 'b.age', { identities: () => Promise.resolve(keys), roots, revoked });

async function failure(action: () => unknown): Promise<[string, string]> {
  try {
    await action();
  } catch (error) {
    if (isBeltError(error)) return [error.code, error.message];
    throw error;
  }
  return ['none', ''];
}

/** Modifies the archive's files and encrypts it again, as anyone with the public key can. */
async function reencrypted(change: (name: string, text: Uint8Array) => Uint8Array | null): Promise<Uint8Array> {
  const members = await unpackTar(await decrypt(encrypted, own, 'b.age'));
  const changed = members.flatMap(({ header, data = new Uint8Array() }) => {
    const body = change(header.name, data);
    return body === null ? [] : [{ header: { ...header, size: body.length }, body }];
  });
  return encrypt(await packTar(changed), await recipientsOf(own));
}

describe('a full backup', () => {
  test('round-trips unchanged', async () => {
    const restored = await open(encrypted);
    expect(restored.agents).toEqual(BACKUP.agents);
    expect(restored.docker?.facts).toEqual(BACKUP.docker?.facts);
    expect(Buffer.from(restored.docker?.folder ?? [])).toEqual(Buffer.from(BACKUP.docker?.folder ?? []));
  });

  test('from belt 0.2 is unsigned, so it is read only if the operator trusts it explicitly', async () => {
    const old = Buffer.from(encodeBackup(BACKUP.agents));
    expect(await open(old, null)).toEqual({ agents: BACKUP.agents, docker: null, machines: [] });
    expect(await failure(() => open(old))).toEqual([
      'refused',
      expect.stringContaining('unsigned backup from belt 0.2'),
    ]);
  });

  test('cannot be decrypted with another key', async () => {
    const other = await ownIdentities(path.join(folder, 'other.key'));
    expect(await failure(() => open(encrypted, null, other))).toEqual([
      'config',
      expect.stringContaining('other.key matches'),
    ]);
  });

  test.each<[string, () => Uint8Array | Promise<Uint8Array>, string, string]>([
    ['truncated', () => encrypted.subarray(0, encrypted.length - 9), 'state_damaged', 'truncated or was modified'],
    [
      'damaged',
      () => Uint8Array.from(encrypted, (byte, at) => (at === 900 ? byte ^ 1 : byte)),
      'state_damaged',
      'truncated',
    ],
    [
      'not an archive',
      async () => encrypt(Buffer.from('hello'), await recipientsOf(own)),
      'state_damaged',
      'invalid tar archive',
    ],
    [
      'written by an attacker with the public key',
      () => reencrypted((name, body) => (name === 'docker-swarm.tar.gz' ? Buffer.from('evil') : body)),
      'refused',
      'modified after it was signed',
    ],
    [
      'without a signature',
      () => reencrypted((name, body) => (name === 'signature.json' ? null : body)),
      'state_damaged',
      'signature.json is missing',
    ],
    [
      'signed by a worker',
      async () => encrypt(await packArchive(BACKUP, signer(ca, 'worker')), await recipientsOf(own)),
      'refused',
      'does not have the role operator',
    ],
    [
      'signed by a manager, whose machine may be compromised',
      async () => encrypt(await packArchive(BACKUP, signer(ca, 'manager')), await recipientsOf(own)),
      'refused',
      'does not have the role operator',
    ],
    [
      'signed by an operator who was removed',
      async () => encrypt(await packArchive(BACKUP, removed), await recipientsOf(own)),
      'refused',
      'is revoked',
    ],
    [
      'signed under another CA',
      async () =>
        encrypt(await packArchive(BACKUP, signer(createAuthority(CLUSTER, NOW), 'operator')), await recipientsOf(own)),
      'refused',
      'not signed by the cluster',
    ],
  ])('that is %s is refused', async (_what, createBytes, code, message) => {
    const bytes = await createBytes();
    expect(await failure(() => open(bytes))).toEqual([code, expect.stringContaining(message)]);
  });

  test('is refused if its certificate had expired, and so was not revoked, when its signer was removed', async () => {
    const { notAfter } = factsOf(readPem(operator.cert));
    const outcomeAfter = (revokedSigners: Readonly<Record<string, number>>) =>
      failure(() =>
        readArchive(encrypted, 'b.age', {
          identities: () => Promise.resolve(own),
          roots: [ca.certificate],
          revoked,
          shutOut: revokedSigners,
        }),
      );
    expect(await outcomeAfter({ 'operator alice': notAfter })).toEqual([
      'refused',
      expect.stringContaining('operator alice was revoked'),
    ]);
    // Still accepted: a certificate that was valid then and not revoked, and those of other signers.
    expect(await outcomeAfter({ 'operator alice': notAfter - 1 })).toEqual(['none', '']);
    expect(await outcomeAfter({ 'operator bob': notAfter, 'manager alice': notAfter })).toEqual(['none', '']);
  });

  test('is refused if its name has a later date, because the newest backup is selected by name', async () => {
    const readAs = (name: string, roots: string[] | null = [ca.certificate]) =>
      readArchive(encrypted, name, { identities: () => Promise.resolve(own), roots, revoked });
    const later = 's3://backups/2026-01-09T00-00-00-000Z.age';
    expect(await failure(() => readAs(later))).toEqual([
      'refused',
      expect.stringContaining('its name has a later date'),
    ]);
    for (const name of ['mg0:2026-01-01T00-01-00-000Z.age', '2025-12-01T00-00-00-000Z.age'])
      expect((await readAs(name)).agents).toEqual(BACKUP.agents);
    expect((await readAs(later, null)).agents).toEqual(BACKUP.agents);
  });

  test('is reported as corrupt if its Swarm state is invalid', async () => {
    await checkFolder(BACKUP.docker?.folder ?? new Uint8Array(), 'b.age');
    for (const invalid of [Buffer.from('no gzip'), await files('state.json')])
      expect((await failure(() => checkFolder(invalid, 'b.age')))[0]).toBe('state_damaged');
  });
});

describe('a backup created by a manager', () => {
  const text = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));
  const archive = async (by: BackupSigner, invalid: Readonly<Record<string, string>> = {}): Promise<Uint8Array> => {
    const { agents, docker } = BACKUP;
    const recipients = await recipientsOf(own);
    const folderOf = { caCertificate: ca.certificate, caKey: 'key', config: '', hostKeys: {} };
    const operatorData = gzipSync(encodeContents({ docker: null, machines: [], folder: folderOf }));
    const members = new Map<string, Uint8Array>([
      [MEMBER.packed, Buffer.from(await packBackup(agents))],
      [MEMBER.docker, text(docker?.facts)],
      [MEMBER.folder, docker?.folder ?? new Uint8Array()],
      [
        MEMBER.operator,
        await encrypt(MEMBER.operator in invalid ? Buffer.from(invalid[MEMBER.operator]!) : operatorData, recipients),
      ],
    ]);
    for (const name of [MEMBER.packed, MEMBER.docker])
      if (name in invalid) members.set(name, Buffer.from(invalid[name]!));
    return encrypt(await packMembers(members, by, new Date(NOW)), recipients);
  };
  const trust = { identities: () => Promise.resolve(own), roots: [ca.certificate], revoked };

  test('includes the operator’s data, and is trusted only at a scheduled destination', async () => {
    const bytes = await archive(signer(ca, 'manager'));
    const restored = await readArchive(bytes, 'b.age', { ...trust, scheduled: true });
    expect(restored).toMatchObject({ agents: BACKUP.agents, docker: { facts: BACKUP.docker?.facts } });
    expect(restored.folder?.caCertificate).toBe(ca.certificate);
    expect((await failure(() => readArchive(bytes, 'b.age', trust)))[0]).toBe('refused');
    const worker = await archive(signer(ca, 'worker'));
    expect((await failure(() => readArchive(worker, 'b.age', { ...trust, scheduled: true })))[0]).toBe('refused');
  });

  test.each([MEMBER.packed, MEMBER.docker, MEMBER.operator])('is corrupt if %s is unreadable', async (name) => {
    const bytes = await archive(operator, { [name]: '{' });
    const [code, message] = await failure(() => readArchive(bytes, 'b.age', trust));
    expect([code, message]).toEqual(['state_damaged', expect.stringContaining('b.age is not a usable backup')]);
  });
});

describe('keys', () => {
  test('creates the cluster’s key once, with mode 0600 and in age-keygen format', async () => {
    const file = path.join(folder, 'twice.key');
    const [one, two] = await Promise.all([ownIdentities(file), ownIdentities(file)]);
    expect(one).toEqual(two);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(readFileSync(file, 'utf8')).toMatch(/^# public key: age1[0-9a-z]+\nAGE-SECRET-KEY-1[0-9A-Z]+\n$/);
  });

  test('rejects a mistyped secret key', async () => {
    const [key = ''] = own.keys;
    const keys = [`${key.slice(0, -1)}${key.endsWith('Q') ? 'P' : 'Q'}`];
    expect((await failure(() => decrypt(encrypted, { file: 'k', keys }, 'b.age')))[0]).toBe('config');
  });

  const TRUNCATED_KEY = 'AGE-SECRET-KEY-14QT0DZG66S6HUA00TT2FR9CG';
  test.each(['', '# nothing', TRUNCATED_KEY, '-----BEGIN OPENSSH PRIVATE KEY-----\n'])(
    'rejects the identity %j',
    async (text) => expect((await failure(() => readIdentities(text, 'k')))[0]).toBe('config'),
  );

  test('rejects a secret, truncated or mistyped key as a recipient', async () => {
    const [key = ''] = await recipientsOf(own);
    for (const invalid of [own.keys[0] ?? '', key.slice(0, 30), `${key.slice(0, -1)}${key.endsWith('q') ? 'p' : 'q'}`])
      expect((await failure(() => validateRecipients([invalid])))[0]).toBe('usage');
    expect(await validateRecipients([key])).toEqual([key]);
  });

  const AGE = ['/usr/bin/age', '/usr/local/bin/age'].find(existsSync);
  test.skipIf(AGE === undefined)('interoperates with the age CLI in both directions', async () => {
    const [file, key] = [path.join(folder, 'b.age'), path.join(folder, 'backup.key')];
    writeFileSync(file, encrypted);
    const output = spawnSync(AGE ?? '', ['-d', '-i', key, file], { maxBuffer: 1e8 });
    expect(output.stderr.toString()).toBe('');
    const names = (await unpackTar(output.stdout)).map(({ header }) => header.name);
    expect(names).toEqual(['agents.json', 'contents.json', 'docker-swarm.tar.gz', 'signature.json']);
    const archive = spawnSync(AGE ?? '', ['-a', '-i', key, '-e'], { input: output.stdout, maxBuffer: 1e8 });
    expect((await open(archive.stdout)).agents).toEqual(BACKUP.agents);
  });
});
