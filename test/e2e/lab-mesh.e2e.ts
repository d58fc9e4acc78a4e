/**
 * One swarm with real engines across three regions with overlapping private addresses, and a worker behind NAT. It is
 * created through the CLI, then attacked, partitioned and deprived of its leader. The longer scenarios are
 * `npm run suite -- lab mesh` and `migrate`.
 */
import { describe, test } from 'vitest';

import { Lab } from '../lab/lab.ts';
import { runScenario } from '../lab/run-scenario.ts';
import { withScenario, SCENARIOS } from '../lab/scenarios.ts';
import { skipReason } from './stage.ts';

describe.skipIf(skipReason !== null)('a mesh over three regions', { timeout: 900_000 }, () => {
  test(SCENARIOS.nat.description, async () =>
    withScenario(SCENARIOS.nat, await Lab.open(), (session) => runScenario(session, SCENARIOS.nat)),
  );
});
