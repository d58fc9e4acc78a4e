/** A cluster restore that stops before it has a swarm, and the history that a finished one leaves. */
import { cpSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import {
  abandonRestore,
  createBackup,
  extractBackup,
  listBackups,
  previewBackupRestore,
  restoreBackup,
  showBackup,
} from '../../src/library.ts';
import { CrashSite } from '../crash/crash.ts';

describe('an unfinished restore', { timeout: 300_000 }, () => {
  const site = new CrashSite();
  const colleague = new CrashSite(site);
  const placeWith = (listener) => ({
    folder: site.folder,
    env: site.env,
    listener: { ask: async () => true, ...listener },
  });
  const place = placeWith({});
  const request = { id: 'good', create: true };

  async function interruptRestore() {
    const step = (one) => {
      if (one.do === 'restore') throw new Error('interrupted');
    };
    await expect(restoreBackup(placeWith({ step }), request)).rejects.toThrow();
  }

  beforeAll(async () => {
    for (const command of ['create 512mb mg0', 'swarm init mg0']) await site.done(command);
    await createBackup(place, { to: `${site.folder}/safe`, name: 'good' });
    await expect(createBackup(place, { name: 'good' })).rejects.toMatchObject({ code: 'refused' });
    await createBackup(place);
    await site.done('rm mg0 --force --yes');
    cpSync(`${site.folder}/.belt`, `${colleague.folder}/.belt`, { recursive: true });
  }, 300_000);
  afterAll(async () => {
    await site.end();
    colleague.remove();
  });

  test('keeps every folder from starting a new swarm, until an operator ends it', async () => {
    await interruptRestore();
    const stderr = expect.stringMatching(/has not finished.*belt backup restore \d+-\d+ --from/s);
    expect(await site.quick('swarm status')).toMatchObject({ stderr });
    for (const folder of [site, colleague])
      expect(await folder.quick('swarm init mg0')).toMatchObject({ code: 5, stderr });

    expect(await abandonRestore(place)).toEqual({ abandoned: true });
    await site.done('swarm init mg0 --dry-run');
  });

  test('runs the steps of its dry run, and makes its backup the latest', async () => {
    const { steps } = await previewBackupRestore(place, request);
    const ran = [];
    expect(await restoreBackup(placeWith({ step: (one) => ran.push(one) }), request)).toMatchObject({ failure: null });
    expect(ran.map(({ why }) => why)).toEqual(steps.map(({ why }) => why));

    expect(await showBackup(place)).toMatchObject({ name: 'good' });
    expect(await listBackups(place)).toMatchObject([{ abandoned: ['cluster state'] }, { abandoned: [] }]);
    expect(await abandonRestore(place)).toEqual({ abandoned: false });

    const { id } = await createBackup(place);
    expect(await showBackup(place)).toMatchObject({ id });
    await expect(extractBackup(place, { volume: 'db', to: 'out' })).rejects.toThrow('No backup has volume db');
  });
});
