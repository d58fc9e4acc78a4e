/** What an unfinished restore or a migration means for scheduled jobs and deploy tokens. */
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';

import { waitsForStack } from '../../../src/operations/services/job-waits.ts';
import { encodeGrant } from '../../../src/planning/tokens/grant.ts';
import { answerToken } from '../../../src/swarm-agent/node/token-calls.ts';
import { liveService, liveTask } from '../../planning/stacks/live.ts';

const STACK = 'com.docker.stack.namespace';
const resume = ['backup', 'restore', '--from', 's3://private'];
const restoring = (...volumes) => ({
  version: 1,
  cluster: null,
  data: volumes.map((volume) => ({ volume, node: 'n1', isHome: true, from: 1, resume })),
});
const wholeCluster = (hasEnded) => ({
  ...restoring(),
  cluster: { version: 1, backup: 's3://private', startedAt: 1, resume, hasEnded, hasListedData: true },
});

const db = liveService('db');
db.Spec.TaskTemplate.ContainerSpec.Mounts = [{ Type: 'volume', Source: 'shop_data', Target: '/data' }];
const migrate = liveService('migrate', { Mode: { ReplicatedJob: { TotalCompletions: 1 } } });
const stack = db.Spec.Labels[STACK];

function waits({ restores = restoring(), configs = [], tasks = [], lease = null, holdsLease = false }) {
  const notes = { restores, lease };
  const lists = { services: [db, migrate], configs, tasks, nodes: [] };
  const swarm = {
    engine: async ({ path }) => lists[/\w+/.exec(path)[0]],
    cluster: async (_call, { name }) => ({ text: notes[name] ? JSON.stringify(notes[name]) : null, nodes: [] }),
  };
  return waitsForStack(swarm, { Labels: { [STACK]: stack } }, { holdsLease });
}

test.each([
  ["its stack's volume", restoring('shop_data'), true],
  ['another volume', restoring('blog_data'), false],
  ['the cluster', wholeCluster(false), true],
  ['the cluster that has ended', wholeCluster(true), false],
])('a job during a restore of %s', async (_, restores, expected) => {
  expect(await waits({ restores })).toBe(expected);
});

test('a job waits for a running migration, but not for a killed deployment whose migration has ended', async () => {
  const service = { image: 'x', deploy: { labels: {} }, 'x-belt': { role: 'migration' } };
  const file = { version: '3', services: { migrate: service }, networks: {}, volumes: {}, configs: {}, secrets: {} };
  const content = {
    version: 1,
    number: 1,
    createdAt: '2030-01-01T00:00:00Z',
    by: '',
    description: '',
    file,
    undo: { migrate: null },
  };
  const Labels = { 'belt.release.stack': stack, 'belt.release.status': 'deploying' };
  const Spec = { Name: `belt-release-${stack}-1`, Labels, Data: gzipSync(JSON.stringify(content)).toString('base64') };
  const configs = [{ ID: 'r', Version: { Index: 1 }, Spec }];
  const task = (state) => ({ ...liveTask('a', state), ServiceID: migrate.ID, JobIteration: { Index: 0 } });

  expect(await waits({ configs, tasks: [task('running')] })).toBe(true);
  expect(await waits({ configs, tasks: [task('complete')] })).toBe(false);

  // A job that mounts data starts under the lease.
  const lease = { who: 'alice', command: 'deploy', since: '', hostname: '', pid: 1, startTime: '', free: false };
  expect(await waits({ configs, tasks: [task('complete')], lease })).toBe(true);
  expect(await waits({ configs, tasks: [task('complete')], lease, holdsLease: true })).toBe(false);
  expect(await waits({ configs, tasks: [task('running')], lease, holdsLease: true })).toBe(true);
});

test("a token sees the restores that hold it up, without other stacks' data or the destination", async () => {
  const stored = { ...wholeCluster(false), data: restoring('shop_data', 'blog_data').data };
  const handlerOf = () => async () => ({ text: JSON.stringify(stored) });
  const caller = { name: 'ci', grant: encodeGrant({ stacks: ['shop'], allow: [] }) };

  const { text } = await answerToken({ handlerOf }, 'notes.read', { name: 'restores' }, { caller });
  expect(JSON.parse(text)).toMatchObject({ cluster: { hasEnded: false }, data: [{ volume: 'shop_data' }] });
  expect(text).not.toContain('private');
});
