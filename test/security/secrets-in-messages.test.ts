/** No message prints a secret, regardless of the error, the secret's location or the driver. */
import { chmodSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';

import { driverBlocks } from '../../drivers/registry.ts';
import { encodeState } from '../../src/state/state-file.ts';
import { readState } from '../../src/state/store.ts';
import { type Stage, stage } from '../cli/line.ts';

/** Deliberately duplicated, because belt's own classification of secrets is under test. */
const isSecretKey = (key: string): boolean => /token|secret|password|passphrase|access_key|credential/.test(key);
const MARK = '98765432109876';
const blocks = await driverBlocks();
const SECRETS = blocks.flatMap((block) =>
  Object.keys(block.schema.entries).flatMap((key) => (isSecretKey(key) ? [[block.name, key] as const] : [])),
);

/** Invalid YAML values. */
const WRONG = [
  ['a list', `[${MARK}x]`],
  ['a block', `{ x: ${MARK}x }`],
  ['an alias', `*${MARK}`],
  ['a tag', `!${MARK} x`],
  ['a block scalar', `|${MARK}`],
  ['a reserved character', `@${MARK}`],
  ['an unterminated quote', `"${MARK}`],
  ['a mapping', `a${MARK}: b: c`],
] as const;

async function outputOf(on: Stage, ...words: string[]): Promise<string> {
  const { stdout, stderr, exit } = await on.belt(...words);
  expect(exit).not.toBe(0);
  return stdout + stderr;
}

describe('a secret', () => {
  test('is recognized in every driver that has one', () => {
    expect(SECRETS.map(([block, key]) => `${block}.${key}`)).toEqual(
      expect.arrayContaining([
        'azure.client_secret',
        'digitalocean.token',
        'ec2.secret_access_key',
        'ec2.session_token',
      ]),
    );
  });

  test.each(SECRETS.flatMap(([block, key]) => WRONG.map(([what, value]) => [`${block}.${key}`, what, value] as const)))(
    '%s with %s in a file is not printed, even with --debug',
    async (key, _what, value) => {
      using on = stage();
      const [block, name] = key.split('.');
      writeFileSync(path.join(on.folder, '.belt.yml'), `${block}:\n  ${name}: ${value}\n`);
      expect(await outputOf(on, '--debug', 'cluster', 'config')).not.toContain(MARK);
    },
  );

  test.each(SECRETS)('%s.%s is not printed when a number is read as a string', async (block, key) => {
    using on = stage();
    writeFileSync(path.join(on.folder, '.belt.yml'), `${block}:\n  ${key}: ${MARK}\n`);
    const { exit, stdout, stderr } = await on.belt('cluster', 'config');
    expect([exit, stdout + stderr]).toEqual([0, expect.stringMatching(new RegExp(`${key} +\\(set\\)`))]);
    expect(stdout + stderr).not.toContain(MARK);
  });

  test.each(SECRETS)(
    '%s.%s is refused on the command line with the alternatives, and is not printed',
    async (block, key) => {
      using on = stage();
      for (const line of [
        ['cluster', 'update', `${block}.${key}=${MARK}`],
        ['cluster', 'new', 'x', '--define', `${block}.${key}=${MARK}`],
      ]) {
        const text = await outputOf(on, ...line);
        expect(text).not.toContain(MARK);
        expect(text).toMatch(new RegExp(`${key}=- .*stdin.*@FILE.*BELT_${block.toUpperCase()}_`));
      }
    },
  );

  test('nested in another key’s value is neither printed nor exported', async () => {
    using on = stage();
    on.env['HOME'] = path.join(on.folder, 'home');
    const within = `engine_config:
  log-driver: splunk
  log-opts: { splunk-token: ${MARK}, splunk-url: https://splunk.example }
  registry-mirrors: ['https://me:${MARK}@mirror.example', 'https://other.example']
`;
    writeFileSync(path.join(on.folder, '.belt.yml'), `driver: local\n${within}`);
    const cluster = `cluster: default\n${within}groups: { managers: { role: manager, topology: 1/1, size: 512mb } }\n`;
    const { stdout: recipient } = await on.belt('cluster', 'import');
    let reported = '';
    for (const line of ['create 512mb node1', 'cluster config', 'cluster config --json', 'plan', 'plan --json']) {
      if (line === 'plan') writeFileSync(path.join(on.folder, 'belt.cluster.yml'), cluster);
      const { exit, stdout, stderr } = await on.belt(...line.split(' '));
      expect([line, exit]).toEqual([line, 0]);
      reported += stdout + stderr;
    }
    expect(reported).toContain('https://splunk.example');
    expect(reported).not.toContain(MARK);
    const { stderr } = await on.belt('cluster', 'export', 'alice.age', '--to', recipient.trim());
    expect(stderr).toContain('Not included: engine_config');
    rmSync(path.join(on.folder, '.belt'), { recursive: true });
    expect((await on.belt('cluster', 'import', 'alice.age')).exit).toBe(0);
    const config = readFileSync(path.join(on.folder, '.belt/default/config.yml'), 'utf8');
    expect([config.includes('https://other.example'), config.includes(MARK)]).toEqual([true, false]);
  });

  test.each(['tokn', 'digitalocean.tokn', 'digitalocean.token.x'])(
    'under the mistyped key %s is not printed',
    async (key) => {
      using on = stage();
      expect(await outputOf(on, 'cluster', 'update', `${key}=${MARK}`)).not.toContain(MARK);
    },
  );

  test('can be read from stdin or a private file', async () => {
    using on = stage();
    const file = path.join(on.folder, 'token');
    const config = path.join(on.folder, '.belt/default/config.yml');
    writeFileSync(file, `${MARK}x\n`, { mode: 0o600 });
    expect((await on.belt('cluster', 'update', 'digitalocean.token=@token')).exit).toBe(0);
    expect(readFileSync(config, 'utf8')).toContain(`token: ${MARK}x`);
    chmodSync(file, 0o644);
    expect((await on.belt('cluster', 'update', 'digitalocean.token=@token')).stderr).toContain('chmod 600');
    on.stdin = 'another\n';
    expect((await on.belt('cluster', 'update', 'digitalocean.token=-')).stdout).not.toContain('another');
    expect(readFileSync(config, 'utf8')).toContain('token: another');
  });
});

test('readers do not receive the machines’ user data', async () => {
  using on = stage();
  expect((await on.belt('create', '512mb', 'mg0')).exit).toBe(0);
  const file = path.join(on.folder, '.belt/default/state.json');
  const state = readState(file);
  const machines = [{ name: 'mg1', region: 'a', zone: null }];
  const contact = { hostKey: 'ssh-ed25519 AAAA', userData: `#cloud-config\npassword: ${MARK}` };
  const request = { driver: 'local', type: '512mb', memoryMb: 512, image: null, spot: false, askedAt: '' };
  writeFileSync(file, encodeState({ ...state, orders: { o1: { ...request, id: 'o1', machines, contact } } }));
  for (const [name, role, has] of [
    ['eve', 'reader', false],
    ['ann', 'operator', true],
  ] as const) {
    expect((await on.belt('certs', 'operator', name, '--role', role)).exit).toBe(0);
    const given = path.join(on.folder, name, 'state.json');
    expect([Object.keys(readState(given).orders), readFileSync(given, 'utf8').includes(MARK)]).toEqual([['o1'], has]);
  }
});
