/** Docker keeps the overlay port that the swarm was created with. */
import { readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import path from 'node:path';

import { afterAll, expect, test } from 'vitest';

import { ENGINE_PORT } from '../../src/net/ports.ts';
import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
afterAll(async () => {
  await site.belt(['cluster', 'rm', 'default', '--yes', '--force']);
  site.remove();
});

test('refuses to change the port of an existing swarm', { timeout: 60_000 }, async () => {
  await site.done('create 512mb mg0');
  await site.done('cluster update data_path_port=5789');
  await site.done('swarm form 1/1 mg0');
  const ip = (await site.done('ip mg0')).trim();
  const machines = path.join(site.folder, 'm/machines');
  const pki = (name: string): Buffer =>
    readFileSync(path.join(machines, readdirSync(machines)[0] ?? '', 'root/var/lib/belt/pki', name));
  // The response of Docker Engine 28.2 to `GET /swarm`.
  const engine = createServer({ key: pki('agent.key'), cert: pki('agent.crt') }, (_, response) =>
    response.end('{"ID":"x","DataPathPort":5789}'),
  ).listen(ENGINE_PORT, ip);
  try {
    for (const command of ['cluster update data_path_port=6789', 'cluster update data_path_port=']) {
      const refused = await site.quick(command);
      expect([refused.code, refused.stderr]).toEqual([5, expect.stringContaining('was created with port 5789')]);
      expect(refused.stderr).toMatch(/\nnext: belt cluster update data_path_port=5789\n$/);
    }
    expect(await site.quick('cluster update data_path_port=5789')).toMatchObject({ code: 0 });
    expect(await site.quick('network apply')).toMatchObject({ code: 0 });
    // Simulate a manually edited configuration file.
    expect(await site.quick('network apply', { BELT_DATA_PATH_PORT: '4789' })).toMatchObject({ code: 5 });
    expect(await site.quick('bootstrap mg0', { BELT_DATA_PATH_PORT: '6789' })).toMatchObject({ code: 5 });
  } finally {
    engine.close();
  }
});
