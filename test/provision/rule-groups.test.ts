import { describe, expect, test } from 'vitest';

import type { Rule, RuleSet } from '../../src/planning/network/rules.ts';
import type { PlannedPlace } from '../../src/provision/firewall.ts';
import { applyByGroups, groupsOf } from '../../src/provision/rule-groups.ts';

const wanted = new Map([
  ['base', new Set(['r/1', 'r/2'])],
  ['managers', new Set(['r/1'])],
]);

test.each([
  ['has the desired groups', 'r/1', ['base', 'managers'], null],
  ['lacks its role', 'r/1', ['base'], ['base', 'managers']],
  ['has another role', 'r/2', ['base', 'managers'], ['base']],
  ['has a foreign group', 'r/2', ['theirs', 'base'], null],
  ['moves, and has a foreign group', 'r/1', ['theirs', 'base'], ['theirs', 'base', 'managers']],
  ['is in no plan', 'r/3', ['base', 'theirs'], ['theirs']],
])('a machine that %s', (_, machine, groups, expected) => {
  expect(groupsOf({ machine, groups }, wanted)).toEqual(expected);
});

describe('a plan', () => {
  const rule = (set: RuleSet, to: Rule['to']): Rule => ({
    set,
    to,
    protocol: 'tcp',
    first: 2377,
    last: 2377,
    sources: [],
    why: '',
  });
  const [one, two] = ['r/1', 'r/2'].map((id) => ({ id, privateIpv4: null }));
  const place: PlannedPlace = {
    region: 'r',
    network: null,
    rules: [rule('base', 'members'), rule('managers', 'managers')],
    machines: [one!, two!],
    managers: [one!],
    labelled: [],
  };

  test('opens rules, then moves machines, then closes rules', async () => {
    const log: string[] = [];
    const change = await applyByGroups(place, {
      open: async (set, rules) => {
        if (rules.length === 0 && set !== 'services') return null;
        log.push(`open ${set} ${rules.length}`);
        const close = async (): Promise<void> => void log.push(`close ${set}`);
        return { id: set, added: rules.map(() => `${set}+`), removed: [`${set}-`], foreign: [], close };
      },
      holders: async () =>
        [
          ['r/1', 'base'],
          ['r/2', 'base', 'services'],
          ['r/9', 'base'],
        ].map(([machine = '', ...groups]) => ({
          machine,
          groups,
          change: async (now) => void log.push(`${machine} ${now.join()}`),
        })),
    });
    expect(log).toEqual([
      'open base 1',
      'open managers 1',
      'open services 0',
      'r/1 base,managers',
      'r/2 base',
      'close base',
      'close managers',
      'close services',
    ]);
    expect(change).toEqual({
      region: 'r',
      added: ['base+', 'managers+'],
      removed: ['base-', 'managers-', 'services-'],
      foreign: [],
    });
  });
});
