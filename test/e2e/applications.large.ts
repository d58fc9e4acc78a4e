/** Deployments in depth. BELT_E2E_KEEP=DIR keeps the cluster, so that `-t 'applications NAME:'` can run one chapter. */
import { afterAll, beforeAll, describe } from 'vitest';

import { existing } from './applications/existing.ts';
import { jobs } from './applications/jobs.ts';
import { shop } from './applications/shop.ts';
import { ProductionCluster } from './production/cluster.ts';
import { differential } from './production/compose.ts';
import { ALL } from './production/compose-cases.ts';
import { skipReason } from './stage.ts';
import { images } from './applications/images.ts';
import { spark } from './applications/spark.ts';

const CHAPTERS = { existing, compose: (cluster) => differential(cluster, ALL), shop, jobs, spark, images };

describe.skipIf(skipReason !== null)('applications', () => {
  const cluster = new ProductionCluster(process.env['BELT_E2E_KEEP']);
  beforeAll(async () => {
    await cluster.open({ s3: false });
    if ((await cluster.workers()).length === 0)
      await cluster.apply({ load_balancers: { web: { group: 'workers', ports: [80], health: { path: '/' } } } });
  });
  afterAll(() => cluster.close());

  for (const [name, chapter] of Object.entries(CHAPTERS)) describe(`${name}:`, () => chapter(cluster));
});
