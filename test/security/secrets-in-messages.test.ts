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
const CANARY = '98765432109876';
const blocks = await driverBlocks();
const SECRETS = blocks.flatMap((block) =>
  Object.keys(block.schema.entries).flatMap((key) => (isSecretKey(key) ? [[block.name, key] as const] : [])),
);

/** Invalid YAML values. */
const INVALID_VALUES = [
  ['a list', `[${CANARY}x]`],
  ['a block', `{ x: ${CANARY}x }`],
  ['an alias', `*${CANARY}`],
  ['a tag', `!${CANARY} x`],
  ['a block scalar', `|${CANARY}`],
  ['a reserved character', `@${CANARY}`],
  ['an unterminated quote', `"${CANARY}`],
  ['a mapping', `a${CANARY}: b: c`],
] as const;

async function outputOf(fixture: Stage, ...args: string[]): Promise<string> {
  const { stdout, stderr, exit } = await fixture.belt(...args);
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

  test.each(
    SECRETS.flatMap(([block, key]) => INVALID_VALUES.map(([what, value]) => [`${block}.${key}`, what, value] as const)),
  )('%s with %s in a file is not printed, even with --debug', async (key, _what, value) => {
    using fixture = stage();
    const [block, name] = key.split('.');
    writeFileSync(path.join(fixture.folder, '.belt.yml'), `${block}:\n  ${name}: ${value}\n`);
    expect(await outputOf(fixture, '--debug', 'cluster', 'config')).not.toContain(CANARY);
  });

  test.each(SECRETS)('%s.%s is not printed when a number is read as a string', async (block, key) => {
    using fixture = stage();
    writeFileSync(path.join(fixture.folder, '.belt.yml'), `${block}:\n  ${key}: ${CANARY}\n`);
    const { exit, stdout, stderr } = await fixture.belt('cluster', 'config');
    expect([exit, stdout + stderr]).toEqual([0, expect.stringMatching(new RegExp(`${key} +\\(set\\)`))]);
    expect(stdout + stderr).not.toContain(CANARY);
  });

  test.each(SECRETS)(
    '%s.%s is refused on the command line with the alternatives, and is not printed',
    async (block, key) => {
      using fixture = stage();
      for (const command of [
        ['cluster', 'update', `${block}.${key}=${CANARY}`],
        ['cluster', 'new', 'x', '--define', `${block}.${key}=${CANARY}`],
      ]) {
        const text = await outputOf(fixture, ...command);
        expect(text).not.toContain(CANARY);
        expect(text).toMatch(new RegExp(`${key}=- .*stdin.*@FILE.*BELT_${block.toUpperCase()}_`));
      }
    },
  );

  test('nested in another key’s value is neither printed nor exported', async () => {
    using fixture = stage();
    fixture.env['HOME'] = path.join(fixture.folder, 'home');
    const nested = `engine_config:
  log-driver: splunk
  log-opts: { splunk-token: ${CANARY}, splunk-url: https://splunk.example }
  registry-mirrors: ['https://me:${CANARY}@mirror.example', 'https://other.example']
`;
    writeFileSync(path.join(fixture.folder, '.belt.yml'), `driver: local\n${nested}`);
    const cluster = `cluster: default\n${nested}groups: { managers: { role: manager, topology: 1/1, size: 512mb } }\n`;
    const { stdout: recipient } = await fixture.belt('cluster', 'import');
    let reported = '';
    for (const command of ['create 512mb node1', 'cluster config', 'cluster config --json', 'plan', 'plan --json']) {
      if (command === 'plan') writeFileSync(path.join(fixture.folder, 'belt.cluster.yml'), cluster);
      const { exit, stdout, stderr } = await fixture.belt(...command.split(' '));
      expect([command, exit]).toEqual([command, 0]);
      reported += stdout + stderr;
    }
    expect(reported).toContain('https://splunk.example');
    expect(reported).not.toContain(CANARY);
    const { stderr } = await fixture.belt('cluster', 'export', 'alice.age', '--to', recipient.trim());
    expect(stderr).toContain('Not included: engine_config');
    rmSync(path.join(fixture.folder, '.belt'), { recursive: true });
    expect((await fixture.belt('cluster', 'import', 'alice.age')).exit).toBe(0);
    const config = readFileSync(path.join(fixture.folder, '.belt/default/config.yml'), 'utf8');
    expect([config.includes('https://other.example'), config.includes(CANARY)]).toEqual([true, false]);
  });

  test.each(['tokn', 'digitalocean.tokn', 'digitalocean.token.x'])(
    'under the mistyped key %s is not printed',
    async (key) => {
      using fixture = stage();
      expect(await outputOf(fixture, 'cluster', 'update', `${key}=${CANARY}`)).not.toContain(CANARY);
    },
  );

  test('can be read from stdin or a private file', async () => {
    using fixture = stage();
    const file = path.join(fixture.folder, 'token');
    const config = path.join(fixture.folder, '.belt/default/config.yml');
    writeFileSync(file, `${CANARY}x\n`, { mode: 0o600 });
    expect((await fixture.belt('cluster', 'update', 'digitalocean.token=@token')).exit).toBe(0);
    expect(readFileSync(config, 'utf8')).toContain(`token: ${CANARY}x`);
    chmodSync(file, 0o644);
    expect((await fixture.belt('cluster', 'update', 'digitalocean.token=@token')).stderr).toContain('chmod 600');
    fixture.stdin = 'another\n';
    expect((await fixture.belt('cluster', 'update', 'digitalocean.token=-')).stdout).not.toContain('another');
    expect(readFileSync(config, 'utf8')).toContain('token: another');
  });
});

test('readers do not receive the machines’ user data', async () => {
  using fixture = stage();
  expect((await fixture.belt('create', '512mb', 'mg0')).exit).toBe(0);
  const file = path.join(fixture.folder, '.belt/default/state.json');
  const state = readState(file);
  const machines = [{ name: 'mg1', region: 'a', zone: null }];
  const contact = { hostKey: 'ssh-ed25519 AAAA', userData: `#cloud-config\npassword: ${CANARY}` };
  const request = { driver: 'local', type: '512mb', memoryMb: 512, image: null, spot: false, askedAt: '' };
  writeFileSync(file, encodeState({ ...state, orders: { o1: { ...request, id: 'o1', machines, contact } } }));
  for (const [name, role, has] of [
    ['eve', 'reader', false],
    ['ann', 'operator', true],
  ] as const) {
    expect((await fixture.belt('certs', 'operator', name, '--role', role)).exit).toBe(0);
    const given = path.join(fixture.folder, name, 'state.json');
    expect([Object.keys(readState(given).orders), readFileSync(given, 'utf8').includes(CANARY)]).toEqual([['o1'], has]);
  }
});
