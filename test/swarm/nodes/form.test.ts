/** Which machines become the first managers. */
import { describe, expect, test } from 'vitest';

import type { Machine } from '../../../src/machines/machine.ts';
import { planForm } from '../../../src/planning/swarm/form-plan.ts';
import type { Survey } from '../../../src/planning/swarm/survey.ts';
import { parseTopology } from '../../../src/planning/topology/parse.ts';
import { thrownText } from '../../thrown.ts';
import { members, NAMES } from '../client/manager-answers.ts';

describe('form', () => {
  const machine = (name: string, region: string): Machine => ({
    name,
    driver: 'local',
    id: name,
    status: 'active',
    publicIpv4: null,
    privateIpv4: null,
    network: null,
    publicOnInterface: null,
    sshPort: 22,
    sshUser: 'x',
    memoryMb: null,
    region,
    datacenter: `local:${region}`,
    image: null,
    size: 's',
    createdAt: null,
    tags: {},
  });
  const five = NAMES.map((name, at) => machine(name, 'abc'[at % 3] as string));
  const none: Survey = { voters: [], reachable: [], left: [], leader: null, epoch: 0, wrong: [], agreed: false };
  const surveyOf = (...names: string[]): Survey => ({
    voters: members(names),
    reachable: names,
    left: [],
    leader: names[0] ?? null,
    epoch: 0,
    wrong: [],
    agreed: true,
  });

  test('selects machines by datacenter, in the specified order', () => {
    const plan = planForm(parseTopology('5/3'), five, none);
    expect({
      managers: plan.managers.map(({ name }) => name),
      first: plan.first.name,
      begun: plan.begun,
      left: plan.left.length,
    }).toEqual({ managers: NAMES, first: 'mg0', begun: false, left: 0 });
  });
  test('leaves out machines that the topology does not need', () => {
    expect(planForm(parseTopology('3/3'), five, none).left.map(({ name }) => name)).toEqual(['mg3', 'mg4']);
  });
  test('resumes a partly formed swarm under any leader', () => {
    const plan = planForm(parseTopology('3/3'), five, surveyOf('mg3', 'mg1'));
    expect({ managers: plan.managers.map(({ name }) => name), first: plan.first.name, begun: plan.begun }).toEqual({
      managers: ['mg1', 'mg2', 'mg3'],
      first: 'mg3',
      begun: true,
    });
  });
  test.each<[string, Survey, RegExp]>([
    ['5/3', surveyOf('other'), /^refused: .*already has managers.*: other$/],
    [
      '7/3',
      none,
      /^does_not_fit: Topology 7\/3 requires 3\+2\+2 machines in 3 datacenters, but found 2 in local:a, 2 in local:b, 1 in local:c$/,
    ],
  ])('%s is refused', (spec, survey, message) => {
    expect(thrownText(() => planForm(parseTopology(spec), five, survey))).toMatch(message);
  });
});
