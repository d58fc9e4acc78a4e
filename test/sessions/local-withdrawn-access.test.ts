/** A restore in an empty directory keeps away the access that was taken away after its backup. */
import { cpSync, mkdirSync, renameSync } from 'node:fs';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { nightlyTest } from '../nightly.ts';

let site;
let empty;
let alice;
const at = (...names) => path.join(site.folder, ...names);
const from = () => `--from ${at('safe')} --identity ${at('.belt/default/backup.key')}`;

beforeEach(async () => {
  site = new CrashSite();
  empty = new CrashSite(site);
  alice = new CrashSite(site);
  await site.done('create 512mb mg0');
  await site.done('swarm init mg0');
  await site.done('cluster update allow_from=203.0.113.7,198.51.100.66');
  await site.done('certs operator alice');
  await site.done(`backup create --to ${at('safe')} --name first --yes`);
});
afterEach(async () => {
  await empty.belt(['cluster', 'rm', 'default', '--yes', '--force'], { BELT_PROTECTED: 'false' });
  await site.belt(['cluster', 'rm', 'default', '--yes', '--force'], { BELT_PROTECTED: 'false' });
  for (const one of [empty, alice, site]) one.remove();
});

async function loseMachinesAndRestore(command) {
  await site.belt(['rm', 'mg0', '--yes', '--force'], { BELT_PROTECTED: 'false' });
  await empty.done(`${command} ${from()} --allow-data-loss --yes`);

  mkdirSync(path.join(alice.folder, '.belt'));
  cpSync(at('alice'), path.join(alice.folder, '.belt/default'), { recursive: true });
  for (const file of ['state.json', 'agents.json'])
    cpSync(path.join(empty.folder, '.belt/default', file), path.join(alice.folder, '.belt/default', file));
  return alice.quick('swarm nodes');
}
const REVOKED = { code: 1, stderr: expect.stringContaining('revoked') };

test('recover applies a revocation and settings that no backup has', async () => {
  await site.done('certs revoke alice');
  await site.done('cluster update allow_from=203.0.113.7');

  expect(await loseMachinesAndRestore('recover')).toMatchObject(REVOKED);
  const config = await empty.done('cluster config');
  expect(config).toContain('203.0.113.7');
  expect(config).not.toContain('198.51.100.66');
});

nightlyTest('an older backup gets the revocation of a newer one, after the destination has missed it', async () => {
  renameSync(at('safe'), at('unmounted'));
  expect(await site.quick('certs revoke alice')).toMatchObject({ code: 3 });
  expect(await site.done('certs ls')).toMatch(/alice .*revoked/);
  renameSync(at('unmounted'), at('safe'));
  await site.done('backup create --yes');

  expect(await loseMachinesAndRestore('backup restore first --create')).toMatchObject(REVOKED);
});

nightlyTest('a certificate that was not revoked works after the restore', async () => {
  expect(await loseMachinesAndRestore('recover')).toMatchObject({ code: 0 });
});

nightlyTest('a revocation also reaches an earlier destination', async () => {
  await site.done(`backup create --to ${at('newer')} --yes`);
  await site.done('certs revoke alice');

  expect(await loseMachinesAndRestore('backup restore first --create')).toMatchObject(REVOKED);
});

nightlyTest("a colleague's revocation reaches the shared directory once they have approved it", async () => {
  const colleague = new CrashSite(site);
  try {
    const isShared = (file) => path.basename(file) !== 'backup-destination.json';
    cpSync(at('.belt'), path.join(colleague.folder, '.belt'), { recursive: true, filter: isShared });

    const refused = await colleague.quick('certs revoke alice');
    expect(refused).toMatchObject({ code: 3, stderr: expect.stringContaining('belt cluster config --trust') });
    expect(refused.stderr).toContain(at('safe'));

    await colleague.done('cluster config --trust --yes');
    await colleague.done('certs revoke alice');
  } finally {
    colleague.remove();
  }

  expect(await loseMachinesAndRestore('recover')).toMatchObject(REVOKED);
});
