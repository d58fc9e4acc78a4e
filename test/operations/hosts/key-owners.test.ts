import { createPublicKey, generateKeyPairSync, hash } from 'node:crypto';
import { expect, test } from 'vitest';

import { blobOf, parseKeys } from '../../../src/operations/hosts/authorized-keys.ts';
import { accountDigests, ownedKeys, PERSONAL_MARK } from '../../../src/operations/hosts/key-owners.ts';
import { valueDigest } from '../../../src/planning/facts/fact.ts';
import { personalKeyId } from '../../../src/planning/facts/withdrawals.ts';
import { generateSshKeyPair } from '../../../src/ssh/key-pair.ts';

const [cluster, former, account] = ['belt-shop', 'former', 'account'].map((name) => generateSshKeyPair(name).publicKey);
const md5 = (bytes) => hash('md5', bytes).match(/../g).join(':');
const ACCOUNT = valueDigest(md5(Buffer.from(blobOf(account), 'base64')));
const KNOWN = {
  ...{ cluster: [blobOf(cluster)], folders: [], retiredIds: [], listed: [] },
  ...{ formerIds: [personalKeyId(former)], account: [], formerAccount: [] },
};

function owners(driver, files, known = {}) {
  const lines = Object.entries(files).flatMap(([user, keys]) => [
    `file ${user} /keys`,
    ...keys.map((key) => `key ${key}`),
  ]);
  const { keys } = parseKeys([...lines, 'end'].map((line) => `belt: ${line}\n`).join(''));
  return ownedKeys({ driver, sshUser: 'ops' }, keys, { ...KNOWN, ...known }).map(
    ({ user, owner }) => `${user} ${owner}`,
  );
}

test("a removed key is belt's in the accounts that cloud-init has provisioned, and in no other", () => {
  const files = {
    ops: [former],
    root: [`command="echo no ssh-rsa here" ${former}`],
    ubuntu: [cluster, former, account],
    alice: [former],
  };
  expect(owners('ec2', files)).toEqual(['ops removed', 'root removed', 'ubuntu cluster', 'ubuntu removed']);
});

test("on an own server, only the lines that belt has added are belt's", () => {
  expect(owners('generic', { ops: [former, `${account} ${PERSONAL_MARK}`] })).toEqual(['ops foreign', 'ops removed']);
});

test.each([
  [{ account: [ACCOUNT] }, 'account'],
  [{ formerAccount: [ACCOUNT] }, 'removed'],
  [{ formerAccount: [ACCOUNT], listed: [account] }, 'listed'],
  [{}, 'foreign'],
])("the cloud account's key with %j is %s", (known, owner) => {
  expect(owners('digitalocean', { ops: [account] }, known)).toEqual([`ops ${owner}`]);
});

test("finds EC2's fingerprint of an imported RSA key", () => {
  const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const { e, n } = publicKey.export({ format: 'jwk' });
  const fields = [
    Buffer.from('ssh-rsa'),
    Buffer.from(e, 'base64url'),
    Buffer.from([0, ...Buffer.from(n, 'base64url')]),
  ];
  const wire = Buffer.concat(
    fields.flatMap((field) => [Buffer.from([0, 0, field.length >> 8, field.length & 255]), field]),
  );

  const der = createPublicKey(publicKey.export({ type: 'spki', format: 'pem' })).export({
    type: 'spki',
    format: 'der',
  });
  expect(accountDigests(wire.toString('base64'))).toContain(valueDigest(md5(der)));
});

test('output without its end is no list of keys', () => {
  expect(() => parseKeys(`belt: file root /keys\nbelt: key ${cluster}\n`)).toThrow(
    expect.objectContaining({ code: 'remote_command' }),
  );
});
