import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { hopsTo } from '../../../src/workspace/access/proxy-jumps.ts';

const home = mkdtempSync(path.join(tmpdir(), 'belt-hops-'));
const own = { ports: { env: { HOME: home, USER: 'local', SSH_AUTH_SOCK: '/agent' } } };
const write = (name: string, text: string): void => writeFileSync(path.join(home, '.ssh', name), text);
mkdirSync(path.join(home, '.ssh'));
write('others', 'Host other\n  User wrong\n');
write('all', 'Host *\n  User wrong\n');
write('hosts_work', 'alias ssh-ed25519 AAAA\n');
afterAll(() => rmSync(home, { recursive: true }));

test('rejects a bastion that requires a ProxyCommand by name, without dialing it', () => {
  write('config', 'Host i-*\n  ProxyCommand aws ssm start-session --target %h\n');
  expect(() => hopsTo(own, 'i-0abc')).toThrow('ProxyCommand for i-0abc');
  expect(hopsTo(own, 'gate')).toMatchObject([{ host: 'gate', port: 22 }]);
});

test.each([
  ['what follows an Include', 'Include others\nUser me'],
  ['a block with an Include in it', 'Host gate\n Include others\n User me'],
  ['an Include for other hosts', 'Host x\n Include all\nHost gate\n User me'],
  ['Hostname in any case', 'Host gate\n Hostname real\nMatch host real\n User me'],
  ['Match with a negation', 'Match !host gate\n User wrong\nMatch !host x,y localuser local\n User me'],
  ['Match exec', 'Match exec false\n User wrong\nMatch exec "test %h = gate"\n User me'],
  ['Match final', 'Match final host real\n User me\nHost gate\n HostName real'],
  ['an unbalanced quote in another host’s block', `Host x\n ProxyCommand sh -c 'echo "a'\nHost gate\n User me`],
  ['quotes, comments, = and CRLF', `Host * !gate\r\n User wrong\r\nHost=x gate # ours\r\n User = 'me' # I\r\n`],
  ['a ProxyCommand that comes first', 'Host gate\n ProxyCommand none\n User me\nHost *\n ProxyJump far'],
])('reads the configuration as ssh does: %s', (_what, config) => {
  write('config', config);
  expect(hopsTo(own, 'gate')).toMatchObject([{ user: 'me' }]);
});

test('finds user keys and host keys in the same locations as ssh', () => {
  write(
    'config',
    `User me\nIdentityFile "\${HOME}/my keys/%r@%h"\nIdentityAgent ~/agent.sock
     UserKnownHostsFile ~/.ssh/none ~/.ssh/hosts_work\nHostKeyAlias alias`,
  );
  expect(hopsTo(own, 'gate:2222')).toMatchObject([
    { identityFiles: [`${home}/my keys/me@gate`], agent: `${home}/agent.sock`, hostKeys: ['ssh-ed25519 AAAA'] },
  ]);
});

test('an untrusted host name cannot inject a command into Match exec', () => {
  write('config', 'Match exec "test %h = %r"');
  for (const name of ['$(id)', 'a;id@gate', '-x'])
    expect(() => hopsTo(own, name)).toThrow('expected [USER@]HOST[:PORT]');
});

test.each([
  ['me:prod@b', { user: 'me:prod', host: 'b' }],
  ['CORP\\me@b', { user: 'CORP\\me', host: 'b' }],
  ['me#root@[10.0.0.1]:2222', { user: 'me#root', host: '10.0.0.1', port: 2222 }],
])('accepts gateway-style user names in a jump: %s', (jump, hop) => {
  write('config', `Host gate\n ProxyJump ${jump}`);
  expect(hopsTo(own, 'gate')).toMatchObject([hop, { host: 'gate' }]);
});

test('falls back to the default known_hosts if UserKnownHostsFile is /dev/null', () => {
  write('config', 'UserKnownHostsFile /dev/null');
  write('known_hosts', 'gate ssh-ed25519 BBBB\n');
  expect(hopsTo(own, 'gate')).toMatchObject([{ hostKeys: ['ssh-ed25519 BBBB'] }]);
});
