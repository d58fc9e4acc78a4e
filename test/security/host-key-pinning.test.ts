/** A host key is trusted on first use and reported. A configured host key is enforced. */
import { copyFileSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { run } from '../../src/cli/run.ts';
import { parseHostKey } from '../../src/ssh/host-key.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { startSshServer, type SshServer } from '../../src/ssh/server.ts';

const own = generateSshKeyPair('host');
const others = generateSshKeyPair('another');
const FINGERPRINT = parseHostKey(own.publicKey).fingerprint;

let folder: string;
let host: SshServer;
beforeEach(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-first-sight-'));
  const at = (name: string): string => path.join(folder, name);
  writeFileSync(at('host_key'), own.privateKey, { mode: 0o600 });
  host = await startSshServer({
    address: '127.0.0.1',
    port: 0,
    hostKeyFile: at('host_key'),
    user: 'root',
    authorizedKeysFile: at('authorized'),
    home: folder,
    env: { PATH: folder },
  });
});
afterEach(async () => {
  await host.close();
  rmSync(folder, { recursive: true, force: true });
});

async function belt(...args: string[]) {
  const output = { stdout: '', stderr: '' };
  const to = (name: 'stdout' | 'stderr') => ({
    write: (text: string | Uint8Array) => void (output[name] += String(text)),
  });
  const env = { BELT_GENERIC_HOME: path.join(folder, 'claims'), XDG_CACHE_HOME: path.join(folder, 'cache') };
  const ports = { cwd: folder, env, now: Date.now, signal: AbortSignal.timeout(180_000) };
  const exit = await run(args, { stdout: to('stdout'), stderr: to('stderr'), stdin: null }, ports, '0.0.0');
  return { exit, ...output };
}

async function adoptHost(hostKey?: string): Promise<void> {
  const lines = [
    'driver: generic',
    'generic:',
    '  hosts:',
    '    - name: mg0',
    '      address: 127.0.0.1',
    `      port: ${host.port}`,
  ];
  if (hostKey !== undefined) lines.push(`      host_key: ${hostKey}`);
  writeFileSync(path.join(folder, '.belt.yml'), `${lines.join('\n')}\n`);
  expect(await belt('create', 'any', 'mg0')).toMatchObject({ exit: 0 });
  copyFileSync(path.join(folder, '.belt/default/ssh_key.pub'), path.join(folder, 'authorized'));
}

// The host accepts logins but runs nothing. These tests check only the output up to that point.
test.each([
  ['bootstrap', 'mg0'],
  ['swarm', 'form', '1/1', 'mg0'],
  ['swarm', 'init', 'mg0'],
  ['certs', 'renew', 'mg0'],
  ['exec', 'mg0', '--', 'true'],
])('belt %s %s … reports a host key that it trusts on first use', async (...args) => {
  await adoptHost();
  expect((await belt(...args)).stderr).toContain(
    `mg0: pinned SSH host key ssh-ed25519 ${FINGERPRINT} on first connection`,
  );
  // The key is pinned now, so it is not reported again.
  expect((await belt(...args)).stderr).not.toContain('first connection');
});

test('escapes terminal control characters in a machine’s log', async () => {
  await adoptHost();
  symlinkSync('/bin/sh', path.join(folder, 'sh'));
  const evil = String.raw`\033]0;mine\007\033[2J\342\200\256`;
  for (const [name, text] of [
    ['systemctl', ''],
    ['journalctl', evil],
  ] as const)
    writeFileSync(path.join(folder, name), `#!/bin/sh\nprintf '${text}x\\n'\n`, { mode: 0o755 });
  expect((await belt('logs', 'mg0')).stdout).toBe('\\x1b]0;mine\\x07\\x1b[2J\\u202ex\n');
});

test('enforces a host key from generic.hosts on the first connection', async () => {
  await adoptHost(others.publicKey);
  const { exit, stderr } = await belt('bootstrap', 'mg0');
  expect(exit).toBe(1);
  expect(stderr).toContain(`mg0 has changed: got ssh-ed25519 ${FINGERPRINT}, expected`);
});

test('prints no notice if the host presents the configured key', async () => {
  await adoptHost(own.publicKey);
  expect((await belt('bootstrap', 'mg0')).stderr).not.toMatch(/first connection|host key/);
});
