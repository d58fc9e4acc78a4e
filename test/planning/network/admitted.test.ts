import { expect, test } from 'vitest';

import { admissions } from '../../../src/planning/network/admitted.ts';
import { baseRules, DEFAULT_RULES } from '../../../src/planning/network/rules.ts';

const NONE = { added: [], removed: [], foreign: [] };
const texts = (found) => found.map(({ status, port, source }) => `${status} ${port} ${source}`);

test('lists the planned rules that exist, and those that should be gone', () => {
  const planned = baseRules({ ...DEFAULT_RULES, allowFrom: ['anywhere'] });
  const difference = { ...NONE, added: ['tcp 2378 0.0.0.0/0'], removed: ['tcp 2376 192.0.2.1/32', 'tcp 443 ::/0'] };
  expect(texts(admissions(planned, difference))).toEqual(['active 22 0.0.0.0/0', 'withdrawn 2376 192.0.2.1/32']);
});

test.each([
  ['tcp 22 192.0.2.1/32', [22]],
  ['tcp 2000-2377 sg-123', [2376]],
  ['-1 0.0.0.0/0', [22, 2376, 2378]],
  ['any ::/0', [22, 2376, 2378]],
  ['tcp any 0.0.0.0/0', [22, 2376, 2378]],
  ['tcp 0 0.0.0.0/0', [22, 2376, 2378]],
  ['* * Internet', [22, 2376, 2378]],
  ['tcp 220 0.0.0.0/0', []],
  ['udp 22 0.0.0.0/0', []],
  ['deny tcp 22 0.0.0.0/0', []],
  ['out tcp 22 0.0.0.0/0', []],
])('the foreign rule %s covers the ports %j', (rule, ports) => {
  expect(admissions([], { ...NONE, foreign: [rule] }).map(({ port }) => port)).toEqual(ports);
});
