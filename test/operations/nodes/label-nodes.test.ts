/** Parses label arguments. */
import { expect, test } from 'vitest';

import { parseLabels } from '../../../src/swarm/nodes/roles.ts';
import { thrownText } from '../../thrown.ts';

test.each<[string[], unknown]>([
  [['a=b', 'c='], { set: { a: 'b', c: '' }, unset: [] }],
  [['x/y.z=1', 'old-'], { set: { 'x/y.z': '1' }, unset: ['old'] }],
  [['a=b=c'], { set: { a: 'b=c' }, unset: [] }],
  [['plain'], "usage: Invalid label 'plain'"],
  [['=x'], "usage: Invalid label '=x'"],
  [['a=1', 'a-'], 'usage: Cannot set and remove label a in the same command'],
])('labels %j', (args, result) => {
  if (typeof result === 'string') expect(thrownText(() => parseLabels(args))).toBe(result);
  else expect(parseLabels(args)).toEqual(result);
});
