/** Changes each key of a cloud, and compares the requests that its fake receives with the key's declaration. */
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';

import { isSecretKey } from '../../../src/input/secrets.ts';
import { EVERY_CLOUD } from '../../clouds/every-cloud.ts';
import { SSHD_MISSING } from '../../ssh/sshd.ts';
import { connectTo, openCloudBed, startServerFor } from './beds.ts';
import { ONLY_NEW, rowsOn } from './rows.ts';

/** Hetzner also takes the top-level keys, unless a case names another cloud. */
export function testKeysOn(cloud) {
  const here = (...beds) =>
    rowsOn(...beds).filter((row) => (row.block in EVERY_CLOUD ? row.block : (row.cloud ?? 'hetzner')) === cloud);
  let bed;
  beforeAll(async () => {
    bed = await openCloudBed(cloud);
  });
  afterAll(() => bed?.close());

  /** Sets the key until the test ends. */
  async function change({ key, value, with: others = [] }) {
    if (others.length > 0) await bed.update(others);
    const before = await bed.specification();
    onTestFinished(() => bed.update([key, ...others].map((word) => `${word.split('=')[0]}=`)));
    const update = await bed.watch(() => bed.update([`${key}=${value}`]));
    return { ...update, replaces: JSON.stringify(await bed.specification()) !== JSON.stringify(before) };
  }

  test.for(here('cloud'))('$key is $reach.kind', async (row) => {
    const carries = (requests) => requests.some((request) => row.sent.test(request));
    expect(carries(bed.firstOrder), 'the default matches too').toBe(false);
    row.prepare?.(bed.cloud.fake);

    const { output, requests, replaces } = await change(row);
    let observed = carries(requests) ? 'applied' : 'none';
    if (observed === 'none' && carries((await bed.watch(() => bed.create(row))).requests)) observed = 'new';

    expect({ observed, replaces }).toEqual({ observed: row.reach.kind, replaces: false });
    expect(output.includes(`${row.key} ${ONLY_NEW}`)).toBe(observed === 'new');
    if (observed === 'new') expect(requests).toEqual([]);
  });

  test.for(here('rules'))('$key is $reach.kind', async (row) => {
    const { requests } = await change(row);
    expect(requests.length > 0 ? 'applied' : 'none').toBe(row.reach.kind);
  });

  test.for(here('specification'))('$key $reach.kind', async (row) => {
    const { output, requests, replaces } = await change(row);
    expect([replaces ? 'replaces' : 'none', requests]).toEqual([row.reach.kind, []]);
    expect(output).toContain(`${row.key} does not change existing machines`);
  });

  test.for(here('unmanaged'))('$key is $reach.kind', async (row) => {
    const { output, requests } = await change(row);
    expect([requests.length === 0 ? 'new' : 'applied', output.includes(ONLY_NEW)]).toEqual([row.reach.kind, true]);
    expect(await bed.update(['open=5432'])).toContain(`open has no effect, because ${cloud}.firewall is false`);
    await bed.update(['open=']);
  });

  test.for(here('inert'))('$key sets nothing on a machine', async ({ key, value, reach }) => {
    const config = bed.read('.belt/default/config.yml');
    onTestFinished(() => bed.write('.belt/default/config.yml', config));
    writeFileSync(`${bed.site.folder}/secret`, String(value), { mode: 0o600 });
    const text = isSecretKey(key) ? '@secret' : value;

    const { output, requests } = await bed.watch(() => bed.update([`${key}=${text}`]));
    expect([reach.kind, requests]).toEqual(['none', []]);
    expect(output).not.toContain('existing machines');
  });

  test
    .skipIf(SSHD_MISSING !== false)
    .for(here('sshd').filter(({ table, block }) => table !== 'host' && block !== 'generic'))(
    '$key is used on an existing machine',
    async ({ key, reach }) => {
      await using server = await startServerFor(bed);
      // Azure accepts no root, so the server can only show that it receives the configured name.
      const user = cloud === 'azure' && server.user === 'root' ? null : server.user;
      const original = bed.record('m0').sshUser;
      await connectTo(bed, 'm0', server);

      expect(await bed.update([`${key}=typo`], 5)).toContain('for user typo');
      expect(bed.record('m0').sshUser).toBe(original);

      await bed.update([`${key}=typo`, '--allow-lockout']);
      expect(await bed.belt(['exec', 'm0', '--', 'true'], 255)).toContain('for user typo');

      if (user !== null) {
        await bed.update([`${key}=${user}`, '--allow-lockout']);
        expect(await bed.belt(['exec', 'm0', '--', 'id -un'])).toContain(user);
      }
      await bed.update([`${key}=`, '--allow-lockout']);
      expect([bed.record('m0').sshUser, reach.via]).toEqual([original, ['login']]);
    },
  );
}
