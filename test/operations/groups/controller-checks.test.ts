import { expect, test, vi } from 'vitest';

import { checkController } from '../../../src/operations/control-loop/controller-checks.ts';

const NOW = Date.UTC(2027, 0);
const daysAgo = (days: number): string => new Date(NOW - days * 86_400_000).toISOString();

vi.mock('../../../src/workspace/cluster-credentials.ts', () => ({ ownCertificate: () => ({}) }));
vi.mock('../../../src/workspace/expiry.ts', () => ({ expiryProblems: () => [] }));
vi.mock('../../../src/operations/certs/operators.ts', () => ({}));
vi.mock('../../../src/workspace/swarm-session.ts', () => ({
  withSwarm: (ws: { swarm: unknown }, _cluster: unknown, action: (swarm: unknown) => unknown) => action(ws.swarm),
}));

test.each([
  ['of a month, without a schedule', 30, null, ['The last backup is 30 days old. Run belt backup create.']],
  ['of a day, with a schedule that fails', 1, 9, ['The last backup is 9 days old. Run belt backup create.']],
  ['of a day, without a schedule', 1, null, []],
])('a full journal %s', async (_what, days, scheduled, warnings) => {
  const entries = Array.from({ length: 1000 }, () => ({ action: 'create', intendedAt: daysAgo(days) }));
  const backup = scheduled === null ? null : { last: { at: daysAgo(scheduled) } };
  const ws = {
    swarm: { cluster: () => Promise.resolve({ entries, backup, nodes: [], text: null }) },
    cluster: () => ({ files: { folder: '/nowhere', caKey: '/nowhere' } }),
    ports: { now: () => NOW, env: {} },
  };
  expect((await checkController(ws as never)).map(({ why }) => why)).toEqual(warnings);
});
