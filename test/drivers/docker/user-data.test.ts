import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

import { ignoredKeys, translateUserData } from '../../../drivers/docker/user-data.ts';
import { mergeCloudInit } from '../../../src/provision/cloud-init.ts';
import { createInjectedKey } from '../../../src/provision/injected-key.ts';

const merged = (text) =>
  mergeCloudInit(createInjectedKey(['ssh-ed25519 AAAA belt'], 'true').userData, `#cloud-config\n${text}`, 'mine.yml');

test("translates belt's user data with the user's commands, files and keys", () => {
  const userData = merged(`ssh_authorized_keys: [ssh-ed25519 BBBB alice]
packages: [jq, [rsync, '3.4']]
write_files: [{ path: "/srv/it's", content: a, permissions: 0600 }]
runcmd:
`);
  const { script, authorizedKeys } = translateUserData(userData, 'order');

  execFileSync('sh', ['-n'], { input: script });
  expect(script).toMatch(/chmod 0600 .*apt-get install -qy jq .*rsync=3\.4/s);
  expect(authorizedKeys).toEqual(['ssh-ed25519 AAAA belt', 'ssh-ed25519 BBBB alice']);
  expect(ignoredKeys(userData)).toEqual([]);
});

test('names the keys that it ignores, and rejects an invalid one that it would apply', () => {
  expect(ignoredKeys(merged('mounts: []\nswap: { size: auto }\n'))).toEqual(['mounts', 'swap']);
  expect(() => ignoredKeys(merged('write_files: [{ content: a }]\n'))).toThrow('write_files.0.path');
});
