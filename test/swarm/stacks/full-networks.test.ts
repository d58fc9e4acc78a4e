import { expect, test } from 'vitest';

import { describeFullNetworks } from '../../../src/swarm/stacks/full-networks.ts';

function describeTask({ replicas, subnet, State = 'preparing' }) {
  const Spec = {
    Name: 'web',
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate: { Networks: [{ Target: 'n1' }] },
  };
  const answers = {
    '/networks': [{ Id: 'n1', Name: 'shop_small', IPAM: { Config: [{ Subnet: subnet }] } }],
    '/services': [
      { ID: 's1', Version: { Index: 1 }, Spec, ServiceStatus: { RunningTasks: 0, DesiredTasks: replicas } },
    ],
    '/nodes': [{}],
    '/tasks': [],
  };
  const engine = async ({ path }) => answers[path.split('?')[0]];
  return describeFullNetworks({ engine }, { ServiceID: 's1', Status: { State, Err: '' } }, AbortSignal.timeout(5_000));
}

test('names the network that has no address left for the node', async () => {
  expect(await describeTask({ replicas: 4, subnet: '10.0.9.0/29' })).toEqual([
    expect.stringMatching(/shop_small has no address left.* 5,.* 6\./),
  ]);
});

test('blames no network that has room, or whose task has started', async () => {
  expect(await describeTask({ replicas: 3, subnet: '10.0.9.0/29' })).toEqual([]);
  expect(await describeTask({ replicas: 4, subnet: '10.0.9.0/29', State: 'starting' })).toEqual([]);
});
