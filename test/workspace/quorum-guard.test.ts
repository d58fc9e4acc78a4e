/** A rolling plan must keep the quorum of Docker's Raft group too. */
import { expect, test } from 'vitest';

import { StepList } from '../../src/planning/steps/step.ts';
import { guardDockerQuorum } from '../../src/workspace/quorum-guard.ts';

function rebootWithLeftover(count) {
  const names = Array.from({ length: count }, (_, at) => `mg${at}`);
  const member = (ID, Reachability) => ({ ID, ManagerStatus: { Reachability, Addr: '' } });
  const swarm = {
    cluster: async () => ({ nodes: names.map((name) => ({ name, dockerId: name })) }),
    engine: async () => [...names.map((name) => member(name, 'reachable')), member('old', 'unreachable')],
  };
  const { steps } = new StepList(names, names).add('reboot', ['mg1'], '');
  const managers = { managers: names, reachable: names, leader: 'mg0' };
  return guardDockerQuorum({ swarm, signal: new AbortController().signal }, { steps, managers });
}

test('a leftover member prevents the reboot of one of three managers, but not of one of five', async () => {
  await expect(rebootWithLeftover(3)).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringMatching(/old.*2 of 4/),
  });
  await expect(rebootWithLeftover(5)).resolves.toBeUndefined();
});
