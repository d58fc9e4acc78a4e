import { randomBytes } from 'node:crypto';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { readDeclared } from '../../../src/operations/declaration/declared.ts';
import { withInlineSetup } from '../../../src/operations/groups/setup-files.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';
import { generateSshKeyPair } from '../../../src/ssh/key-pair.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-setup-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const at = (file: string) => path.join(folder, file);

function declare(keys: string): void {
  const managers = 'managers: { role: manager, topology: 1/1, size: 512mb }';
  writeFileSync(at('belt.cluster.yml'), `groups:\n  ${managers}\n  web: { count: 1, size: 512mb, ${keys} }\n`);
}

test.each([
  ['setup: [missing.sh]', 'belt.cluster.yml:3:8: groups.web.setup: missing.sh was not found'],
  ['files: { /a: /etc/passwd }', "must be inside the cluster file's directory"],
  ['files: { /a: link }', "must be inside the cluster file's directory"],
  ['files: { /a: .belt/key }', 'outside .belt'],
  ['files: { /a: copy }', 'copy contains a cluster key'],
  ['setup: [copy]', 'copy contains a cluster key'],
  ['files: { /a: binary }', 'must be UTF-8 text'],
  ['files: { /a: random }', 'the limit is 16 KiB'],
  ['setup: [shared]', 'can be modified by other users'],
  ['setup: [windows]', 'Windows line endings'],
  ['files: { etc/a: random }', 'must be the absolute path'],
  ['files: { /a/../../b: random }', 'must be the absolute path'],
  ['files: { /a: { mode: 644 } }', 'requires source or content'],
  ['files: { /a: { content: x, mode: rw } }', 'must be an octal mode'],
  ['packages: [--allow-unauthenticated]', 'must be a package name'],
  ['packages: [openssh-server-]', 'must be a package name'],
  ['role: none, labels: { a: b }', 'is not allowed with role none'],
])('%s is refused', async (keys, message) => {
  mkdirSync(at('.belt/shop'), { recursive: true, mode: 0o700 });
  const { privateKey } = generateSshKeyPair('shop');
  for (const name of ['.belt/shop/ssh_key', 'copy']) writeFileSync(at(name), privateKey);
  const files = { '.belt/key': 'key', binary: '\0', shared: 'true', windows: '#!/bin/sh\r\n' };
  for (const [name, text] of Object.entries(files)) writeFileSync(at(name), text);
  writeFileSync(at('random'), randomBytes(20_000).toString('hex'));
  chmodSync(at('shared'), 0o666);
  symlinkSync('/etc/passwd', at('link'));
  declare(keys);
  const ports = { cwd: folder, env: {}, now: Date.now, signal: new AbortController().signal };
  const read = readDeclared(new Workspace(ports, SILENT, {}, 'test'), undefined).then(withInlineSetup);
  await expect(read).rejects.toMatchObject({ code: 'config', message: expect.stringContaining(message) });
});
