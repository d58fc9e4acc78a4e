/** The descriptions of upgrade steps. The cases in swarm-cases.ts check the plans themselves. */
import { expect, test } from 'vitest';

import type { FleetMember } from '../../../src/planning/steps/fleet.ts';
import { planRoll } from '../../../src/planning/steps/roll.ts';

const member = (name: string): FleetMember => ({ name, datacenter: 'ec2:eu', alive: true });

test('an engine from another package source gets its own step, which names the removed package', () => {
  const names = ['node1', 'node2', 'node3'];
  const none = { idle: [], standIns: [], demoteFirst: [], absent: [] };
  const steps = planRoll(
    { managers: [member('mg0')], workers: names.map(member), leader: 'mg0' },
    {
      ...none,
      names,
      act: 'upgrade',
      why: 'to engine 26.1',
      separateReasons: new Map([['node3', 'docker.io is removed']]),
      parallel: 2,
      drains: false,
      force: false,
    },
  );
  expect(steps.map(({ do: action, on, why }) => `${action} ${on.join()}: ${why}`)).toEqual([
    'upgrade node1: to engine 26.1 (canary)',
    'upgrade node2: to engine 26.1',
    'upgrade node3: docker.io is removed',
  ]);
});
