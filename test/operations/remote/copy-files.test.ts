/** Copies files to and from a realistic host through a real OpenSSH server. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { CrashSite } from '../../crash/crash.ts';
import { SSHD_MISSING, startSshd } from '../../ssh/sshd.ts';

test.skipIf(SSHD_MISSING)('a login profile that prints or reads does not corrupt the file', async () => {
  const site = new CrashSite();
  await using sshd = await startSshd({
    authorizedKeys: [],
    first: [
      `AuthorizedKeysFile ${site.folder}/.belt/default/ssh_key.pub`,
      `ForceCommand trap 'echo Bye' EXIT; echo 'Welcome!'; read answer; eval "$SSH_ORIGINAL_COMMAND"`,
    ],
  });
  const host = `${sshd.user}@${sshd.host}:${sshd.port}`;
  writeFileSync(path.join(site.folder, '.belt.yml'), `driver: generic\ngeneric: { hosts: ['${host}'] }\n`);
  await site.done('create any h1');
  const file = Buffer.from(Array.from({ length: 200_000 }, (_, at) => (at * 31) % 251));
  writeFileSync(path.join(site.folder, 'there'), file, { mode: 0o640 });
  await site.done(`cp there h1:${site.folder}/over`);
  await site.done(`cp h1:${site.folder}/over here`);
  const downloaded = readFileSync(path.join(site.folder, 'here'));
  site.remove();
  expect(downloaded.equals(file)).toBe(true);
});
