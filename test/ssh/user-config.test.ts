/** ssh_config as belt reads it, compared with `ssh -G` wherever the installed OpenSSH knows the feature. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir, userInfo } from 'node:os';
import path from 'node:path';

import { afterAll, expect, test } from 'vitest';

import { HostConfig } from '../../src/ssh/config-text.ts';
import { localSystem } from '../../src/ssh/local-system.ts';
import { loginOf } from '../../src/ssh/user-config.ts';

const home = mkdtempSync(path.join(tmpdir(), 'belt-config-'));
const system = path.join(home, 'etc');
const config = path.join(home, '.ssh', 'config');
const env = { PATH: process.env['PATH'], HOME: home, USER: userInfo().username, D: home, U: 'deploy' };
afterAll(() => rmSync(home, { recursive: true }));
for (const folder of [path.dirname(config), path.join(system, 'ssh_config.d')]) mkdirSync(folder, { recursive: true });
writeFileSync(path.join(home, 'b.conf'), 'Port 2\n');
writeFileSync(path.join(home, '.ssh', 'b.conf'), 'Port 2\n');

const [, major, minor] = /OpenSSH_(\d+)\.(\d+)/.exec(String(spawnSync('ssh', ['-V']).stderr)) ?? [];
const installed = Number(major) + Number(minor) / 10;

function bySsh(target) {
  const { stdout, stderr } = spawnSync('ssh', ['-G', '-F', config, target], { env, encoding: 'utf8' });
  const value = (key) => new RegExp(`^${key} (.*)$`, 'm').exec(stdout)?.[1];
  expect(stdout, stderr).not.toBe('');
  const jumps = value('proxyjump')?.split(',') ?? [];
  return { host: value('hostname'), port: Number(value('port')), user: value('user'), jumps };
}

const APPLIES = { port: 2 };
const SKIPPED = { port: 22 };

// The first OpenSSH that reads the text this way; the text, with `;` between lines; the result; the target.
test.each([
  [9.4, 'Match !localnetwork 127.0.0.0/8;ProxyJump gw', { jumps: [] }],
  [9.4, 'Match localnetwork 192.0.2.0/31,127.0.0.0/8;Port 2', APPLIES],
  [9.4, 'Match localnetwork 127.0.0.1;Port 2', APPLIES],
  [9.4, 'Match !localnetwork 192.0.2.254/31,2001:db8:ffff::/48;Port 2', APPLIES],
  [9.4, 'Host b;Tag work;Match tagged wo*;Port 2', APPLIES],
  [9.4, 'Host b;Tag work;Match !tagged work;Port 2', SKIPPED],
  [9.4, 'Tag work;Match tagged Work;Port 2', SKIPPED],
  [10, 'Match tagged "";Port 2', APPLIES],
  [10, 'Match version OpenSSH_*;Port 2', APPLIES],
  [10, 'Match !version OpenSSH_*;Port 2', SKIPPED],
  [10, 'Match sessiontype shell command "";Port 2', APPLIES],
  [10, 'Match !command rsync*;Port 2', APPLIES],
  [10, 'Match host=b;Port 2', APPLIES],
  [10, 'Match !host=b;Port 2', SKIPPED],
  [10, 'Match originalhost=a,b exec="test %n = b";Port 2', APPLIES],
  [9.9, 'Include ${D}/b.conf', APPLIES],
  [9.9, 'Include %h.conf', APPLIES],
  [9.9, 'HostName x;Include %n.conf', APPLIES],
  [10, 'User ${U}', { user: 'deploy' }],
  [10, 'HostName x;Port 7;User %n-%h-%p-%%', { user: 'b-x-7-%' }],
  [10, 'User %L', { user: hostname().split('.')[0] }],
  [10, 'ProxyJump me@gw:23;User via-%j-%k', { user: 'via-gw-b' }],
  [10.1, 'Match !final host nothing;Match canonical;Port 2', SKIPPED],
  [8, 'Include ~/b.conf', APPLIES],
  [8, 'Host a;Include b.conf', SKIPPED],
  [8, 'Host B;Port 2', SKIPPED],
  [8, 'Host b;Port 2', { ...SKIPPED, host: 'b' }, 'B'],
  [8, 'Host * !B;Port 2', APPLIES],
  [8, 'Match host B;Port 2', APPLIES],
  [8, 'Match user Me;Port 2', SKIPPED, 'me@b'],
  [8, 'HostName %h.Example.COM', { host: 'b.example.com' }],
  [8, 'Match final;HostName other', { host: 'b' }],
  [8, 'Match host nothing final;Host x;Port 2;Host b;HostName x', APPLIES],
  [8, 'CanonicalizeHostname yes;Match canonical host b;Port 2', APPLIES],
  [8, 'Match exec "test \'${U}\' != deploy";Port 2', APPLIES],
  [8, `Match exec "test %i = ${userInfo().uid} -a %l = ${hostname()}";Port 2`, APPLIES],
])('OpenSSH %d: %s', (since, text, expected, target = 'b') => {
  writeFileSync(config, `${text.replaceAll(';', '\n')}\n`);
  const login = loginOf(target, home, env, system);
  expect(login).toMatchObject(expected);
  if (installed >= since) expect(login).toMatchObject(bySsh(target));
});

test('a block with an unknown criterion never applies', () => {
  writeFileSync(config, 'Match !future x\nPort 2\nMatch constructor x\nPort 3\n');
  expect(loginOf('b', home, env, system)).toMatchObject(SKIPPED);
});

test('the system configuration comes after the user’s, and includes from its own folder', () => {
  writeFileSync(config, 'User mine\n');
  writeFileSync(path.join(system, 'ssh_config'), 'Include ssh_config.d/*.conf\nUser theirs\n');
  writeFileSync(path.join(system, 'ssh_config.d', 'site.conf'), 'Host b\nProxyJump gw-%n\n');
  expect(loginOf('b', home, env, system)).toMatchObject({ user: 'mine', jumps: ['gw-b'] });
});

test.each([
  ['CanonicalizeHostname yes', 'b.two.example', 2],
  ['CanonicalizeHostname yes;ProxyJump gw', 'b', 22],
  ['CanonicalizeHostname always;ProxyJump gw', 'b.two.example', 2],
  ['CanonicalizeHostname no', 'b', 22],
])('CanonicalDomains with %s', (lines, host, port) => {
  const text = `${lines};CanonicalDomains one.example two.example;Host *.two.example;Port 2`.replaceAll(';', '\n');
  const resolves = (name) => name === 'b.two.example.';
  const read = new HostConfig([{ text, folder: home }], {
    ...localSystem(env),
    host: 'b',
    given: {},
    home,
    env,
    resolves,
  });
  expect([read.host, read.port]).toEqual([host, port]);
});

test('names are looked up with the system resolver', () => {
  expect(localSystem(env).resolves('localhost')).toBe(true);
});
