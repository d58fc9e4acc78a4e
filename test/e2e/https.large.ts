/** The `traefik` template. It is not a chapter in CI, because every node unpacks its large images. */
import { afterAll, beforeAll, describe } from 'vitest';

import { application } from './production/application.ts';
import { ProductionCluster } from './production/cluster.ts';
import { https } from './production/https.ts';
import { skipReason } from './stage.ts';

describe.skipIf(skipReason !== null)('HTTPS', () => {
  const cluster = new ProductionCluster();
  beforeAll(() => cluster.open());
  afterAll(() => cluster.close());

  describe('application:', () => application(cluster));
  describe('https:', () => https(cluster));
});
