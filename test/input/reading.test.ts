/** YAML has its usual meaning, ordinary spellings work, and oversized input is refused. */
import { readFileSync, truncateSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';

import { LIMITS } from '../../src/input/limits.ts';
import { mergeCloudInit } from '../../src/provision/cloud-init.ts';
import { createInjectedKey } from '../../src/provision/injected-key.ts';
import { memoryOfSize } from '../../src/provision/sizes.ts';
import { configured, declared, HEAD, project, web } from './project.ts';

const times = (count, make) => Array.from({ length: count }, (_, index) => make(index)).join('');

describe('YAML', () => {
  test.each([
    'x-base: &base {protected: false}\nprotected: true\n<<: *base',
    'x-base: &base {protected: false}\n<<: *base\nprotected: true',
    'x-a: &a {protected: true}\nx-b: &b {protected: false}\n<<: [*a, *b]',
  ])('merge keys: %j', (text) => expect(configured(text)).toEqual({ protected: true }));

  test('a merged driver decides whose key an unindented one is', () => {
    expect(configured('x-a: &a {driver: ec2}\n<<: *a\nfirewall: no')).toEqual({ driver: 'ec2', firewall: false });
  });

  test.each([
    'x: &keys [ssh-rsa BBBB]\nssh_authorized_keys: *keys',
    'ssh_authorized_keys: &keys [ssh-rsa BBBB]\nx: *keys',
    'base: &b {ssh_authorized_keys: &k [ssh-rsa BBBB]}\n<<: *b\nx: *k',
  ])('cloud-init keys arrive: %j', (text) => {
    const merged = mergeCloudInit(createInjectedKey(['ssh-ed25519 AAAA']).userData, `#cloud-config\n${text}\n`, 'f');
    expect(parse(merged)).toMatchObject({
      ssh_authorized_keys: ['ssh-ed25519 AAAA', 'ssh-rsa BBBB'],
      x: ['ssh-rsa BBBB'],
    });
  });

  test('cloud-init cannot replace the host key through a merge key', () => {
    expect(() => mergeCloudInit('{}', '#cloud-config\n<<: {ssh_keys: {}}', 'f')).toThrow('must not set ssh_keys');
  });

  test('labels are read as typed', () => {
    expect(web('labels: [tier=web, a=b=c, bare]').labels).toEqual({ tier: 'web', a: 'b=c', bare: '' });
    const labels = { a: 'True', '1.10': 'x', '010': '0x1F', b: 'no' };
    expect(web('labels: {a: True, 1.10: x, 010: 0x1F, b: no}').labels).toEqual(labels);
  });

  test('100 groups merge one anchor', () => {
    const groups = times(100, (index) => `  g${index}x: {<<: *base}\n`);
    expect(Object.keys(declared(`x-b: &base {count: 1, size: 1gb}\n${HEAD}${groups}`).groups)).toHaveLength(101);
  });
});

describe('spellings', () => {
  test.each(Object.entries({ '1h30m': '90m', '5min': '5m', '1d': '24h', '2 days': '48h', '90 sec': '90s' }))(
    'the duration %s',
    (text, stored) => {
      expect(web(`heal: {after: ${text}, budget: 3/${text}}`).heal).toMatchObject({
        after: stored,
        budget: `3/${stored}`,
      });
      expect(configured(`hook_timeout: ${text}`).hook_timeout).toBe(text);
    },
  );

  test.each([
    ['region: [a, b]', { region: 'a,b' }],
    ['region: a, b', { region: 'a,b' }],
    ['protected: yes\nrename_hosts: Off', { protected: true, rename_hosts: false }],
    ['engine_config: {debug: on, labels: {a: 010}}', { engine_config: { debug: true, labels: ['a=010'] } }],
    ['certificate_lifetime: 1d12h', { certificate_lifetime: '1d12h' }],
  ])('%j', (text, values) => expect(configured(text)).toEqual(values));

  test('in groups, variables and arguments', async () => {
    expect(web("spot: yes, regions: 'a, b'")).toMatchObject({ spot: true, regions: ['a', 'b'] });
    expect(memoryOfSize('2Gi')).toBe(2048);
    using fixture = project();
    fixture.env.BELT_RENAME_HOSTS = 'no';
    await fixture.belt('cluster', 'new', 'shop');
    expect((await fixture.belt('cluster', 'update', 'protected=on', 'region=a, b')).exit).toBe(0);
    expect(readFileSync(fixture.at('.belt/shop/config.yml'), 'utf8')).toContain('protected: true\nregion: a,b\n');
  });

  test('an unquoted range is one error', () => {
    expect(() => web('names: web[1:9]')).toThrow(/^f:3:\d+: quote the range[^\n]*$/);
    expect(() => configured('generic: { hosts: [db[1:3].lan] }')).toThrow(/^f:1:\d+: quote the range[^\n]*$/);
  });

  test('belt.cluster.yaml is found, and belt.yml is reported', async () => {
    using fixture = project({ 'belt.cluster.yaml': HEAD, 'belt.yml': 'region: a\n' });
    const stderr = 'belt: warning: belt.yml is ignored. Rename it to .belt.yml.\n';
    expect(await fixture.belt('plan')).toMatchObject({ exit: 0, stderr: expect.stringContaining(stderr) });
    expect((await fixture.belt('init', '--yes')).stderr).toContain('belt.cluster.yaml already');
  });

  test('exact filters on one key are alternatives', async () => {
    using fixture = project();
    await fixture.belt('create', '512mb', 'web[1:3],db1');
    const names = async (...filters) =>
      (await fixture.belt('ls', '-q', ...filters.flatMap((one) => ['--filter', one]))).stdout.split('\n').join(' ');
    expect(await names('name=web1', 'name=web2')).toBe('web1 web2 ');
    expect(await names('name!=web1', 'name!=web2')).toBe('db1 web3 ');
    expect(await names('name=web*', 'name=*1')).toBe('web1 ');
    expect(await names('name=web1', 'NAME=db1', 'name=w*')).toBe('web1 ');
  });
});

describe('limits', () => {
  const bomb = `x-0: &a0 [x]\n${times(12, (n) => `x-${n + 1}: &a${n + 1} [${times(9, () => `*a${n},`)}]\n`)}`;
  const groups = (count, keys) =>
    HEAD + times(count, (n) => `  g${n}: {size: 1gb, names: 'g${n}-[1:9999]', ${keys}}\n`);

  test.each([
    ['hosts', `generic:\n  hosts:\n${times(1000, (n) => `    - h${n}-[1:9750]\n`)}${HEAD}`],
    ['hosts', `generic:\n  hosts: a[1:9999].b[1:9999].c[1:9999]\n${HEAD}`],
    ['machines', groups(100, 'count: 9999')],
    ['names', groups(100, 'count: 1')],
    ['groups', groups(201, 'count: 1')],
    ['labels', groups(1, `count: 1, labels: {${times(257, (n) => `l${n}: x,`)}}`)],
    ['values', bomb + HEAD],
    ['expandedText', `x-a: &a ${'x'.repeat(100_000)}\nx-b: [${times(100, () => '*a,')}]\n${HEAD}`],
    ['aliases', `x-a: &a 1\nx-b: [${times(10_001, () => '*a,')}]\n${HEAD}`],
    ['values', `x-a: [${'a,'.repeat(300_000)}]\n${HEAD}`],
    ['lines', '\n'.repeat(100_001) + HEAD],
    ['nesting', `x-a: ${'['.repeat(100_000)}\n${HEAD}`],
  ])('%s (%#)', async (limit, content) => {
    using fixture = project({ 'belt.cluster.yml': content });
    expect(await fixture.belt('plan')).toMatchObject({ exit: 2, stderr: expect.stringContaining(LIMITS[limit].unit) });
  });

  test('large files are refused unread', async () => {
    using fixture = project({ big: '' });
    await fixture.belt('cluster', 'new', 'shop');
    truncateSync(fixture.at('big'), 600_000_000);
    for (const command of ['backup verify --from big', 'cluster import big'])
      expect(await fixture.belt(...command.split(' '))).toMatchObject({
        exit: 2,
        stderr: expect.stringContaining('not a backup'),
      });
    fixture.write('.belt.yml', '');
    truncateSync(fixture.at('.belt.yml'), 100_000_000);
    expect(await fixture.belt('ls')).toMatchObject({
      exit: 2,
      stderr: expect.stringContaining('2,097,152 bytes per file'),
    });
  });

  test('docs/reference/limits.md lists every limit', () => {
    const page = readFileSync('docs/reference/limits.md', 'utf8');
    for (const { max, unit } of Object.values(LIMITS))
      expect(page).toContain(`| ${max.toLocaleString('en')} | ${unit} |`);
  });
});
