/** A log store that fails or falls behind. */
import { cmd } from '../../errors.ts';
import { warning } from '../../planning/problems/problem.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { collectorFailure, collectorRecord, logStoreRecord } from './records.ts';

export const LOG_STORE_CHECK: ProblemCheck = {
  scopes: ['log-store'],
  async run({ swarm }) {
    const stored = (await logStoreRecord.value(swarm))?.isEnabled ? await collectorRecord.read(swarm) : null;
    if (stored === null) return { problems: [] };

    const failure = collectorFailure(stored.value, stored.now ?? 0);
    if (failure !== null)
      return {
        problems: [warning('log-store/failed', `Failed to store logs: ${failure}`, cmd`belt log-store enable`)],
        unknown: ['log-store'],
      };

    const { behind, expiryError } = stored.value;
    const problems = Object.entries(behind).map(([source, why]) => {
      const [unit = '', name = ''] = source.split('/');
      const command = unit === 'services' ? cmd`belt service logs ${name}` : cmd`belt logs --unit ${unit} ${name}`;
      return warning(`log-store/${source}`, `The stored logs of ${name} are behind: ${why}`, command);
    });
    if (expiryError !== null)
      problems.push(
        warning('log-store/expiry', `Failed to delete expired logs: ${expiryError}`, cmd`belt log-store enable`),
      );
    return { problems };
  },
};
