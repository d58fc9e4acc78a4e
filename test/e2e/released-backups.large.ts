/** The backups that 0.8.0 wrote of a cluster on Docker Engine bring back its label, its row and its variable. */
import { expect, onTestFinished, test } from 'vitest';

import { releasedData } from '../formats/released.ts';
import { Session } from './session.ts';
import { skipReason } from './stage.ts';

// The fixture leaves out the layer with BusyBox, so the full backup is damaged, and the service cannot start.
test.skipIf(skipReason !== null).each(['mine.age', 'store --force'])('from %s', async (from) => {
  const engine = `${releasedData('2b548d29').folder}/engine`;
  const session = new Session('recorded');
  onTestFinished(async () => {
    await session.tried('cluster rm recorded --yes --force');
    await session.close();
  }, 180_000);
  const json = async (command) => JSON.parse((await session.tried(`${command} --json`)).stdout);

  const source = `--from ${engine}/${from} --identity ${engine}/cluster/backup.key`;
  const { volumes } = await json(`backup restore latest ${source} --create --yes --timeout 1s`);
  expect(volumes).toMatchObject([{ volume: 'shop_data', node: 'mg0', status: 'restored' }]);

  expect(await session.on('mg0', 'cat /var/lib/docker/volumes/shop_data/_data/row')).toBe('kept\n');
  expect(await json('swarm nodes')).toMatchObject([{ name: 'mg0', labels: { tier: 'db' } }]);
  expect(await session.belt('stack env ls --stack shop --show-values')).toMatch(/EDITION\W+gold/);
  if (from === 'mine.age') return;

  const { problems } = await json('swarm status');
  expect(problems.find(({ id }) => id === 'backup/old-schedule').commands).toEqual([
    'belt backup schedule --every 6h --to s3://BUCKET/PREFIX --keep 5',
  ]);
});
