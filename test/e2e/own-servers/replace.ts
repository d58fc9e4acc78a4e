/** All servers are lost, and the site returns on one with another address. */
import { cpSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { Session } from '../session.ts';
import { sh } from '../stage.ts';

/** `spare` gets the backups in `folder`, from an empty directory. */
export async function restoreOnSpare(site, folder, kills) {
  const heir = new Session('default');
  onTestFinished(() => rmSync(heir.folder, { recursive: true }));
  cpSync(site.file('.ssh'), path.join(heir.folder, '.ssh'), { recursive: true });
  const key = site.file('.belt/default/backup.key');
  const restore = `backup restore --from ${site.file(folder)} --identity ${key} --onto ${site.login('spare')} --allow-data-loss --yes`;

  await heir.belt(`${restore} --dry-run`);
  await site.on('spare', '! grep -q adopt /root/.ssh/authorized_keys');
  await site.killAt(restore, kills, heir);
  await heir.belt(restore);

  expect(await site.page('spare')).toBe('site');
  expect(await site.cat('/data/table', heir)).toBe('rows\n');
  await site.expectMatchingFile(heir);
  return heir;
}

export function replace(site) {
  test('refuses while the former servers answer', async () => {
    await site.user.belt("service exec web -- sh -c 'echo rows >/data/table'");
    await site.user.belt('volume move site_data vps3 --yes');
    await site.user.belt(`backup create --to ${site.file('safe')} --yes`);
    const refused = await site.user.tried(`backup restore --from safe --onto ${site.login('spare')} --yes`);
    expect(refused.stderr).toMatch(/still exist.*vps\[1:3\]/);
  });

  test('restores three managers on one new server, despite kills', async () => {
    await sh('docker', ['kill', ...['vps1', 'vps2', 'vps3'].map((name) => site.provider.container(name))]);
    const hasSwarmState = () => site.on('spare', 'docker service ls -q');
    const heir = await restoreOnSpare(site, 'safe', [/pinned SSH/, /Restoring the swarm/, hasSwarmState]);
    expect(await site.cat('/run/secrets/password', heir)).toBe('second');
    await heir.shown('vps1', 1, 1);
    await heir.belt('controller status');
    expect(await heir.belt('backup create --yes')).toContain('complete backup');
  });
}
