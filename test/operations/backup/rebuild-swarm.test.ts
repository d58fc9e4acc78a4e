import { expect, test } from 'vitest';

import { rebuildWarnings } from '../../../src/operations/recovery/rebuild/rebuild-swarm.ts';

const MACHINES = {
  mg0: { driver: 'ec2' },
  mg1: { driver: 'ec2' },
  vps1: { driver: 'generic' },
  vps2: { driver: 'generic' },
};
const warningsOf = (result) =>
  rebuildWarnings({ survivor: 'mg1', reformed: true, missing: [], absent: [], warnings: [], ...result }, MACHINES);

test('warns that an unreachable node missed a rebuild only if one took place', () => {
  expect(warningsOf({ absent: ['mg0'] })).toEqual([
    expect.stringMatching(/^mg0 did not respond and missed.*belt start mg0.*belt rm mg0.*--create/),
  ]);
  expect(warningsOf({ absent: ['mg0'], reformed: false })).toEqual([
    expect.stringMatching(/^mg0 did not respond\. Managers.*belt start mg0.*belt rm mg0.*--create/),
  ]);
});

test("does not suggest starting or creating the operator's own servers", () => {
  const warnings = warningsOf({ survivor: 'vps1', missing: ['vps3'], absent: ['vps2'] });
  expect(warnings).toEqual([
    expect.stringMatching(/not replaced: vps3.*belt swarm add/),
    expect.stringMatching(/^vps2 did not respond.*belt rm vps2.*belt swarm add/),
  ]);
  expect(warnings.join()).not.toMatch(/belt start|--create/);
});

test('gives each machine of a mixed swarm its own advice', () => {
  expect(warningsOf({ absent: ['mg0', 'vps2'] })).toEqual([
    expect.stringMatching(/^mg0 .*belt start mg0/),
    expect.stringMatching(/^vps2 .*power them on/),
  ]);
});
