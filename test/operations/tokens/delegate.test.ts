/** The exchange between a token and the controller. test/e2e/token-rollout.large.ts has the rollout itself. */
import { expect, test, vi } from 'vitest';
import { BeltError } from '../../../src/errors.ts';
import { restoreMembers, rollOut } from '../../../src/operations/load-balancers/balanced-rollout.ts';
import { Deadline } from '../../../src/workspace/deadline.ts';
import { delegateRollout } from '../../../src/operations/controller/delegate.ts';
import { rolloutRecord } from '../../../src/swarm/records/tokens.ts';
import { runTokenRollout } from '../../../src/operations/tokens/rollout-duty.ts';
import { installationRecord } from '../../../src/swarm/controller/record.ts';
import { until } from '../../until.ts';

vi.mock('../../../src/operations/load-balancers/balanced-rollout.ts', () => ({
  rollOut: vi.fn(),
  restoreMembers: vi.fn(),
}));
vi.mock('../../../src/workspace/swarm-session.ts', () => ({ withSwarm: (ws, _cluster, act) => act(ws.swarm) }));

test.each([null, 'node1 stayed unhealthy'])(
  'the controller runs a request once, and reports the failure %j',
  async (failure) => {
    const notes = new Map();
    const swarm = {
      cluster: async (call, { name, text, revision }) => {
        if (call === 'notes.write') notes.set(name, { text, revision: revision + 1 });
        return { text: null, revision: 0, now: 0, ...notes.get(name) };
      },
    };
    const ws = {
      swarm,
      ports: { env: {} },
      signal: new AbortController().signal,
      cluster: () => null,
      during: (_code, _title, _total, act) => act(),
    };
    vi.resetAllMocks();
    rollOut.mockImplementation(() => (failure ? Promise.reject(new BeltError('failed', failure)) : Promise.resolve()));
    const delegate = () => delegateRollout(ws, swarm, 'web1', { deadline: new Deadline(undefined), by: 'verdictBy' });
    await expect(delegate()).rejects.toThrow('belt controller install');

    await installationRecord.update(swarm, () => ({
      revision: 'a'.repeat(16),
      version: '1',
      everyMs: 1,
      drainMs: 1,
      config: '',
      managers: {},
    }));
    const outcome = delegate().then(
      () => null,
      ({ message }) => message,
    );
    await until('the request', 30_000, async () => (await rolloutRecord.read(swarm)).value);
    await runTokenRollout(ws);
    await runTokenRollout(ws);
    expect(await outcome).toEqual(failure && expect.stringContaining(failure));
    expect(rollOut.mock.calls.map(([, , service]) => service)).toEqual(['web1']);
    expect(restoreMembers).toHaveBeenCalledTimes(failure ? 1 : 0);
  },
);
