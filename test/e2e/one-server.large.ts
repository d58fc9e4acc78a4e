/** A cluster that starts as one server. BELT_E2E_KEEP=DIR keeps it, so that `-t 'one server NAME:'` can run one chapter. */
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, describe } from 'vitest';

import { backupFormats } from './one-server/backup-formats.ts';
import { exited } from './one-server/exited.ts';
import { logins } from './one-server/logins.ts';
import { ProductionCluster } from './production/cluster.ts';
import { skipReason } from './stage.ts';
import { recoverData } from './one-server/recover-data.ts';
import { completeBackups } from './one-server/complete-backups.ts';

const DECLARATION = `driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, regions: [a], size: 2gb, names: 'mg[0:9]' }
`;

describe.skipIf(skipReason !== null)('one server', () => {
  const cluster = new ProductionCluster(process.env['BELT_E2E_KEEP']);
  beforeAll(async () => {
    if (!existsSync(cluster.file('.belt'))) {
      cluster.write('belt.cluster.yml', `cluster: ${cluster.cluster}\n${DECLARATION}`);
      await cluster.belt('apply --yes');
    }
    await cluster.open({ s3: false });
  });
  afterAll(() => cluster.close());

  for (const [name, chapter] of Object.entries({ recoverData, completeBackups, exited, logins, backupFormats }))
    describe(`${name}:`, () => chapter(cluster));
});
