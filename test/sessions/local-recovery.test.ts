/** Runs the scripts in `examples/recovery/` and the one that belt prints, each after the failure that it covers. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, test } from 'vitest';

import { previewRecover, recover } from '../../src/library.ts';
import { CrashSite } from '../crash/crash.ts';
import { nightlyTest } from '../nightly.ts';
import { MAIN } from '../program.ts';
import { continueAfterRecovery } from '../after-recovery.ts';

const example = (name: string): string => fileURLToPath(new URL(`../../examples/recovery/${name}.sh`, import.meta.url));

const site = new CrashSite();
const other = new CrashSite(site);
const last = new CrashSite(site);
const otherSite = new CrashSite(site);
writeFileSync(path.join(site.folder, 'belt'), `#!/bin/sh\nexec '${process.execPath}' '${MAIN}' "$@"\n`, {
  mode: 0o755,
});
site.env['PATH'] = `${site.folder}:${process.env['PATH']}`;

afterAll(async () => {
  for (const one of [site, other, last, otherSite]) {
    await one.belt(['cluster', 'rm', 'default', '--yes', '--force']);
    one.remove();
  }
});

/** Runs the script, expects it to succeed, and returns its output. */
function script(target: CrashSite, file: string, ...args: string[]): string {
  const { status, stdout, stderr } = spawnSync('sh', [file, ...args], {
    cwd: target.folder,
    env: { ...target.env, WITHOUT_MESH: 'yes' },
    encoding: 'utf8',
  });
  expect([status, status === 0 ? '' : stderr]).toEqual([0, '']);
  return stdout;
}

const nodes = async (target: CrashSite): Promise<string[]> =>
  (JSON.parse(await target.done('swarm nodes --json')) as { name: string; role: string; labels: object }[]).map(
    ({ name, role, labels }) => [name, role, ...Object.values(labels)].join(' '),
  );
const ALL_NODES = ['mg0 manager', 'mg1 manager', 'mg2 manager', 'node1 worker ssd', 'node2 worker', 'node3 worker'];

test('managers are lost: all but one, then all', { timeout: 300_000 }, async () => {
  await site.done('create 512mb mg[0:2],node[1:3] --region a,b,c --image hardened');
  await site.done('swarm form 3/3 mg[0:2]');
  await site.done('swarm join mg0 node[1:3]');
  await site.done('swarm label node1 disk=ssd');
  await site.done('backup create');
  const images = async () => [...new Set(JSON.parse(await site.done('ls --json')).map(({ image }) => image))];
  const advice = async (range) =>
    /^belt: warning: Failed to remove.*$/m.exec((await site.quick(`rm --yes --force ${range}`)).stderr)?.[0];

  // The rebuild recreates these names, so advice to remove them afterwards would cost two healthy managers.
  expect(await advice('mg[0:1]')).toMatch(/Run belt recover\.$/);
  script(site, example('managers-lost'));
  expect(await nodes(site)).toEqual(ALL_NODES);
  expect(await images()).toEqual(['hardened']);
  expect(await advice('mg[0:2]')).not.toMatch(/swarm (leave|rebuild)/);
  script(site, example('managers-lost'));
  expect(await nodes(site)).toEqual(ALL_NODES);
  expect(await images()).toEqual(['hardened']);
});

test('belt recover starts a manager, and recreates another and a worker', { timeout: 300_000 }, async () => {
  const place = { folder: site.folder, env: site.env, listener: { ask: async () => true } };
  await site.done('kill --yes --allow-quorum-loss mg1');
  await site.quick('rm --yes --force mg2 node1');
  expect((await site.quick('swarm status')).stderr).toMatch(
    /mg2,node1 no longer exist; mg1 is powered off.*\nnext: belt recover/,
  );

  const preview = await previewRecover(place);
  expect(preview.steps.map((step) => `${step.do} ${step.on}`)).toEqual([
    ...['start mg1', 'create mg2', 'rejoin mg2', 'create node1', 'rejoin node1'],
  ]);
  expect((await recover(place)).steps).toEqual(preview.steps);
  expect(await nodes(site)).toEqual(ALL_NODES);
  expect(JSON.parse(await site.done('recover --json'))).toMatchObject({ summary: '', steps: [] });
});

nightlyTest('a datacenter is lost', { timeout: 300_000 }, async () => {
  await site.done('kill --yes mg2 node3');
  script(site, example('datacenter-lost'), 'a');
  expect(await nodes(site)).toEqual([
    ...['mg0 manager', 'mg1 manager', 'mg3 manager', 'node1 worker ssd', 'node2 worker', 'node4 worker'],
  ]);
});

nightlyTest('everything is lost, and the folder too', { timeout: 300_000 }, async () => {
  await site.done('backup create');
  const printed = await site.done('backup script');
  const machines = JSON.parse(await site.done('ls --json')) as { name: string }[];
  const before = await nodes(site);
  await site.done(`rm --yes --force ${machines.map(({ name }) => name).join(',')}`);
  copyFileSync(path.join(site.folder, '.belt/default/backup.key'), path.join(other.folder, 'my.key'));
  script(other, example('everything-lost'), path.join(site.folder, '.belt/default/backups'), 'my.key');
  expect(await nodes(other)).toEqual(before);

  await other.done(`rm --yes --force ${machines.map(({ name }) => name).join(',')}`);
  writeFileSync(path.join(last.folder, 'recover.sh'), printed);
  script(last, 'recover.sh', path.join(site.folder, '.belt/default/backups'), path.join(other.folder, 'my.key'));
  expect(await nodes(last)).toEqual(before);
  await last.done(`rm --yes --force ${machines.map(({ name }) => name).join(',')}`);
});

nightlyTest('everything is lost, and is restored on another cloud', { timeout: 300_000 }, async () => {
  const backups = path.join(site.folder, '.belt/default/backups');
  const mixed = await otherSite.belt(['backup', 'restore', '--from', backups, '--folder-only', '--create']);
  expect(mixed).toMatchObject({ code: 2, stderr: expect.stringContaining('cannot be used with') });
  script(otherSite, example('another-cloud'), backups, path.join(other.folder, 'my.key'), 'local', 'r,s,t');
  expect(await nodes(otherSite)).toEqual([
    ...['mg0 manager', 'mg1 manager', 'mg3 manager', 'node1 worker ssd', 'node2 worker', 'node4 worker'],
  ]);

  await otherSite.done('backup create --to moved --yes');
  const before = await nodes(otherSite);
  await otherSite.done('kill --yes --allow-quorum-loss mg[0:1],mg3,node[1:2]');
  script(otherSite, example('another-cloud'), 'moved', path.join(other.folder, 'my.key'), 'local', 'w,x,y');
  expect(await nodes(otherSite)).toEqual(before);
  await continueAfterRecovery((command) => otherSite.done(command), { backups: 'moved' });
});
