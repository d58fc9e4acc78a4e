/** What belt advises after an outage that has ended. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const LIMIT = { timeout: 300_000 };
const site = new CrashSite();

afterAll(() => site.end());

test('doctor does not advise destroying managers that have rejoined a rebuilt swarm', LIMIT, async () => {
  await site.done('create 512mb mg[0:2]');
  await site.done('swarm form 3/1 mg[0:2]');
  await site.done('kill --force mg[0:1]');
  await site.done('swarm rebuild --yes');
  expect((await site.belt(['doctor'])).stdout).toContain('former manager mg0');

  await site.done('recover --yes');
  expect(await site.done('doctor')).not.toContain('former manager');
});

test('a rotation that the managers have finished alone is reported until it is rerun', LIMIT, async () => {
  const folder = path.join(site.folder, '.belt/default');
  const read = (name) => readFileSync(path.join(folder, name), 'utf8');
  const former = read('ca.crt');
  await site.done('certs rotate');
  // The files as an interruption before the last step leaves them.
  writeFileSync(path.join(folder, 'ca.crt.next'), read('ca.crt'));
  writeFileSync(path.join(folder, 'ca.key.next'), read('ca.key'));
  writeFileSync(path.join(folder, 'ca.crt'), read('ca.crt') + former);

  const { stdout, stderr } = await site.belt(['certs', 'ls']);
  expect(
    stdout
      .split('\n')
      .filter((row) => /\sca\s/.test(row))
      .map((row) => /valid|CA replaced/.exec(row)[0])
      .sort(),
  ).toEqual(['CA replaced', 'valid']);
  expect(stderr).toContain('belt certs rotate');
  expect((await site.belt(['swarm', 'status'])).stderr).toContain('belt certs rotate');

  await site.done('certs rotate');
  expect(readdirSync(folder).filter((name) => name.endsWith('.next'))).toEqual([]);
  expect((await site.belt(['swarm', 'status'])).stderr).not.toContain('rotation');
});
