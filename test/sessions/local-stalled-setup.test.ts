/** One machine's setup hangs, on real agents of the local driver. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
afterAll(() => site.end());

const at = (file: string) => path.join(site.folder, file);

async function nodes() {
  const { code, stdout } = await site.quick('swarm nodes --json');
  return code === 0
    ? JSON.parse(stdout)
        .map(({ name }: { name: string }) => name)
        .sort()
    : [];
}

test('a stalled setup keeps no other worker from joining', { timeout: 180_000 }, async () => {
  writeFileSync(at('web.sh'), `while [ "$BELT_MACHINE" = web1 ] && [ ! -e '${at('released')}' ]; do sleep 0.2; done\n`);
  writeFileSync(
    at('belt.cluster.yml'),
    `groups:
  managers: { role: manager, topology: 1/1, size: 512mb, names: 'mg[1:2]' }
  web: { count: 2, size: 512mb, setup: [web.sh] }
`,
  );
  expect((await site.quick('cluster config --trust --yes')).code).toBe(0);

  const applying = site.quick('apply --yes');
  try {
    await expect.poll(nodes, { timeout: 90_000, interval: 1000 }).toEqual(['mg1', 'web2']);
  } finally {
    writeFileSync(at('released'), '');
  }

  const { code, stderr } = await applying;
  expect(code, stderr).toBe(0);
  expect(await nodes()).toEqual(['mg1', 'web1', 'web2']);
});
