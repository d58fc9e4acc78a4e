/** Operates a declared cluster on `local` through the CLI, with real SSH, real agents and machines that disappear. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { loadAuthority, readPem } from '../../src/certs/authority.ts';
import { factsOf } from '../../src/certs/identity.ts';
import { clusterFiles } from '../../src/state/cluster.ts';
import { issueOperator } from '../../src/workspace/new-cluster.ts';
import { CrashSite } from './crash.ts';

const site = new CrashSite();
afterAll(async () => {
  await site.belt(['cluster', 'rm', 'shop', '--yes', '--force']);
  site.remove();
});

function declare(managers: string, web: string): void {
  const text = `cluster: shop
groups:
  managers: { role: manager, ${managers}, size: 1gb, names: 'mg[0:9]' }
  web: { ${web}, names: 'web[1:9]', update: { healthy_for: 0s } }
`;
  writeFileSync(path.join(site.folder, 'belt.cluster.yml'), text);
}

interface Node {
  readonly name: string;
  readonly role: string;
  readonly labels: Readonly<Record<string, string>>;
}
const nodes = async (): Promise<string[]> =>
  (JSON.parse(await site.done('swarm nodes --json')) as Node[]).map(
    ({ name, role, labels }) => `${name} ${role}${labels['tier'] === undefined ? '' : ` ${labels['tier']}`}`,
  );

test('creates a cluster, follows changes to its file, and repairs drift', {
  timeout: 180_000,
}, async () => {
  declare('topology: 1/1, regions: [a]', 'count: 2, regions: [a, b], size: 512mb, labels: { tier: web }');
  expect(await site.done('apply --yes')).toMatch(/\nCluster shop matches the cluster file\n$/);
  expect(await nodes()).toEqual(['mg0 manager', 'web1 worker web', 'web2 worker web']);
  expect(await site.done('apply')).toBe('Cluster shop matches the cluster file\n');

  // `belt keep` uses the applied configuration, and ignores later changes and its own directory's configuration.
  const [before] = [await site.done('ls --json'), await site.done('cluster update image=other region=c')];
  expect(await site.done('keep --once')).toBe('shop: no pending changes\n');
  expect(await site.done('ls --json')).toBe(before);
  await site.done('cluster update image= region=');

  // A manually destroyed machine, a manually changed label, and an additional manager in the file.
  await site.done('rm web2 --yes');
  await site.done('swarm label web1 tier=mine own=1');
  declare('topology: 2/2, regions: [a, b]', 'count: 2, regions: [a, b], size: 512mb, labels: { tier: web }');
  await site.done('apply --yes');
  expect(await nodes()).toEqual(['mg0 manager', 'mg1 manager', 'web1 worker web', 'web2 worker web']);

  // Back to one manager, and a new worker size. New workers are created before the old ones are removed.
  declare('topology: 1/1, regions: [a]', 'count: 1, regions: [a], size: 1gb');
  await site.done('apply --yes');
  expect(await nodes()).toEqual(['mg0 manager', expect.stringMatching(/^web\d worker$/)]);
  expect(await site.done('plan')).toBe('Cluster shop matches the cluster file\n');
  rmSync(path.join(site.folder, 'belt.cluster.yml'));
  expect((await site.belt(['plan'])).stderr).toMatch(
    /No belt\.cluster\.yml found in this or any parent directory\nnext: belt /,
  );
});

test('init --from-cluster declares a manually built cluster, with spare names', { timeout: 120_000 }, async () => {
  const manualSite = new CrashSite();
  try {
    for (const command of [
      'create 1gb mg0 --region a',
      'create 512mb web[1:2] --region a,b',
      'swarm form 1/1 mg0',
      'swarm join mg0 web[1:2]',
      'swarm label web[1:2] tier=web',
      'swarm label mg0 web1 belt.proxy=true',
      'init --from-cluster',
    ])
      await manualSite.done(command);
    expect(readFileSync(path.join(manualSite.folder, 'belt.cluster.yml'), 'utf8')).toBe(`cluster: default
groups:
  managers:
    names: mg[0:9]
    role: manager
    topology: 1/1
    size: 1gb
    regions:
      - a
  web:
    names: web[1:99]
    count: 2
    size: 512mb
    regions:
      - a
      - b
    labels:
      tier: web
`);
    for (const command of ['plan', 'apply', 'plan'])
      expect(await manualSite.done(command)).toBe('Cluster default matches the cluster file\n');
    await manualSite.done('group scale web=3 --yes');
    expect(JSON.parse(await manualSite.done('swarm nodes --json'))).toHaveLength(4);
  } finally {
    await manualSite.belt(['cluster', 'rm', 'default', '--yes', '--force']);
    manualSite.remove();
  }
});

test('init --from-cluster keeps the image of each machine', { timeout: 120_000 }, async () => {
  const manualSite = new CrashSite();
  try {
    for (const command of [
      'create 512mb mg0 web1',
      'create 512mb web2 --image custom',
      'swarm form 1/1 mg0',
      'swarm join mg0 web[1:2]',
      'init --from-cluster',
    ])
      await manualSite.done(command);
    const text = readFileSync(path.join(manualSite.folder, 'belt.cluster.yml'), 'utf8');
    expect(text.match(/(names|image): .*/g)).toEqual(['names: mg[0:9]', 'names: web1', 'names: web2', 'image: custom']);
  } finally {
    await manualSite.belt(['cluster', 'rm', 'default', '--yes', '--force']);
    manualSite.remove();
  }
});

test('warns about managers of different sizes, since a group has one size', { timeout: 120_000 }, async () => {
  const manualSite = new CrashSite();
  try {
    for (const command of ['create 1gb mg0', 'create 512mb mg[1:2]', 'swarm form 3/1 mg[0:2]'])
      await manualSite.done(command);
    expect((await manualSite.belt(['init', '--from-cluster'])).stderr).toContain('belt apply will recreate mg0');
    expect(readFileSync(path.join(manualSite.folder, 'belt.cluster.yml'), 'utf8')).toContain('size: 512mb');
  } finally {
    await manualSite.belt(['cluster', 'rm', 'default', '--yes', '--force']);
    manualSite.remove();
  }
});

const size = async (): Promise<string[]> =>
  (JSON.parse((await site.quick('ls --json')).stdout) as { name: string; size: string }[])
    .filter(({ name }) => name.startsWith('web'))
    .map((machine) => machine.size);
const file = (): string => readFileSync(path.join(site.folder, 'belt.cluster.yml'), 'utf8');

test('groups are paused, scaled, rolled back, resized manually and removed', { timeout: 300_000 }, async () => {
  declare('topology: 1/1, regions: [a]', 'count: 1, regions: [a], size: 1gb');
  await site.done('group pause web --why closed');
  // The requested count is saved in the file, and applied after the group is resumed.
  expect(await site.quick('group scale web=2 --yes')).toMatchObject({
    code: 5,
    stderr: expect.stringMatching(/web: paused: "closed"\nnext: belt group resume web\n$/) as string,
  });
  expect(file()).toContain('count: 2');
  expect(await site.quick('group resume web')).toMatchObject({ code: 0, stdout: 'web: resumed\n' });
  expect(await site.quick('apply --yes')).toMatchObject({ code: 0 });
  expect(await size()).toEqual(['1gb', '1gb']);

  declare('topology: 1/1, regions: [a]', 'count: 2, regions: [a], size: 512mb');
  expect(await site.quick('apply --yes')).toMatchObject({ code: 0 });
  expect(await size()).toEqual(['512mb', '512mb']);
  await site.done('group pause web --why wrong');
  expect(await site.quick('group rollback web')).toMatchObject({ code: 5 });
  expect((await site.quick('group ls')).stdout).toMatch(/ wrong\n/);
  expect(await site.quick('group rollback web --yes')).toMatchObject({ code: 0 });
  expect([await size(), file()]).toEqual([['1gb', '1gb'], expect.stringContaining('size: 1gb, names')]);
  expect((await site.quick('group history web')).stdout).toMatch(/ pause .* closed\n[\s\S]* resume [\s\S]* destroy /);

  const [{ name = '' } = {}] = JSON.parse((await site.quick('ls --json')).stdout).filter((one: { name: string }) =>
    one.name.startsWith('web'),
  ) as { name?: string }[];
  expect(await site.quick(`resize ${name} 512mb --yes`)).toMatchObject({ code: 0 });
  expect(await site.quick('apply --yes')).toMatchObject({
    code: 5,
    stderr: expect.stringContaining(`${name} was resized manually, but the cluster file specifies 1gb\n`) as string,
  });
  // A group that was removed from the file is tracked until its machines are gone.
  await site.done('group pause web --why closed');
  expect(await site.quick('group rm web --yes')).toMatchObject({
    code: 5,
    stderr: expect.stringMatching(/web: paused: "closed"\nnext: belt group resume web\n$/) as string,
  });
  expect(await site.quick('group resume web')).toMatchObject({ code: 0 });
  expect(await site.quick('apply --yes')).toMatchObject({ code: 0 });
  expect(await nodes()).toEqual(['mg0 manager']);
  expect(file()).not.toContain('web:');
});

test('belt keep renews its certificate at half its lifetime, and warns of an unavoidable expiry', async () => {
  const files = clusterFiles({ folder: path.join(site.folder, '.belt'), projectFile: null }, 'shop');
  const authority = loadAuthority(readFileSync(files.caCertificate, 'utf8'), readFileSync(files.caKey, 'utf8'));
  const daysAgo = (count: number): number => Date.now() - count * 86_400_000;
  const facts = () => factsOf(readPem(readFileSync(files.operatorCertificate, 'utf8')));
  issueOperator(files, authority, 'day', daysAgo(50));
  // The certificate is renewed even if managing the machines fails.
  declare('topology: 1/1, regions: [a]', 'count: 1, regions: [a], size: 1gb');
  const hooks = path.join(site.folder, '.belt', 'hooks');
  mkdirSync(hooks, { recursive: true });
  writeFileSync(path.join(hooks, 'pre-create'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  for (const command of ['apply --yes', 'keep --once'])
    expect(await site.quick(command, { BELT_OPERATOR: 'night' })).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('pre-create') as string,
    });
  expect(facts()).toMatchObject({
    name: 'night',
    notBefore: expect.toSatisfy((at: number) => at > daysAgo(1)) as number,
  });

  rmSync(hooks, { recursive: true });
  expect(await site.quick('apply --yes')).toMatchObject({ code: 0 });
  issueOperator(files, authority, 'night', daysAgo(80));
  rmSync(files.caKey);
  const hookLog = path.join(site.folder, 'hook.log');
  writeFileSync(path.join(site.folder, 'hook'), `#!/bin/sh\ncat >>${hookLog}\n`, { mode: 0o755 });
  const output = await site.quick(`keep --once --hook ${site.folder}/hook`);
  expect(output.stderr).toContain('Your operator certificate expires in 10 days');
  expect(readFileSync(hookLog, 'utf8')).toContain(
    '{"event":"certificate","cluster":"shop","group":null,"why":"Your op',
  );
}, 120_000);
