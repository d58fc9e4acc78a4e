/**
 * One cluster on real engines through its whole life. Add a story as a chapter, instead of creating another cluster.
 * BELT_E2E_KEEP=DIR keeps the cluster, so that `-t 'production NAME:'` can run one chapter on it.
 */
import { afterAll, beforeAll, beforeEach, describe } from 'vitest';

import { atNight } from '../nightly.ts';
import { application } from './production/application.ts';
import { backups } from './production/backups.ts';
import { ProductionCluster } from './production/cluster.ts';
import { controller } from './production/controller.ts';
import { data } from './production/data.ts';
import { monitoring } from './production/monitoring.ts';
import { rebuild, restore } from './production/recovery.ts';
import { removal } from './production/removal.ts';
import { rotation } from './production/rotation.ts';
import { stacks } from './production/stacks.ts';
import { upgrades } from './production/upgrades.ts';
import { skipReason } from './stage.ts';
import { composeSample } from './production/compose.ts';

/** In order. Each chapter but the last leaves three healthy managers. From `data` on, they also leave two workers. */
const CHAPTERS = [
  // These remove what they deploy.
  ['stacks', stacks],
  ['compose', composeSample],
  ...atNight(['monitoring', monitoring]),
  ['data', data],
  // These share the stack `app`, and must keep every row of its database.
  ['application', application],
  ['upgrades', upgrades],
  ['backups', backups],
  ...atNight(['rebuild', rebuild]),
  ['controller', controller],
  ['rotation', rotation],
  ['restore', restore],
  ['removal', removal],
];

describe.skipIf(skipReason !== null)('production', { timeout: 900_000 }, () => {
  const cluster = new ProductionCluster(process.env['BELT_E2E_KEEP']);
  cluster.failOnTimeouts();
  beforeAll(() => cluster.open());
  beforeEach(({ onTestFailed }) => onTestFailed(() => cluster.printDiagnostics()));
  afterAll(() => cluster.close());

  for (const [name, chapter] of CHAPTERS) describe(`${name}:`, () => chapter(cluster));
});
