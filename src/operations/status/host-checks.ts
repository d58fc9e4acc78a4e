/** The checks of the machines' own settings. They ask every machine, so only `belt doctor` runs them. */
import { cmd } from '../../hint.ts';
import { warning } from '../../planning/problems/problem.ts';
import { compressNames } from '../../range/compress.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { readEngineHealths } from '../images/problems.ts';
import { CLOUD_INIT_CHECK } from './cloud-init-check.ts';

const logLimitCheck: ProblemCheck = {
  scopes: ['unlimited-logs'],
  isThorough: true,
  async run({ read }) {
    const healths = await read(readEngineHealths);
    const range = compressNames(healths.flatMap(({ name, hasUnboundedLogs }) => (hasUnboundedLogs ? name : [])));
    if (range === '') return { problems: [] };

    const message = `Container logs have no size limit on ${range}. Add log-opts: { max-size: 20m, max-file: 5 } to engine_config, and restart Docker`;
    return { problems: [warning('unlimited-logs', message, cmd`belt bootstrap --restart-engine ${range}`)] };
  },
};

export const HOST_CHECKS: readonly ProblemCheck[] = [logLimitCheck, CLOUD_INIT_CHECK];
