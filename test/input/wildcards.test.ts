import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';

import { matchesSshPattern, matchesStars } from '../../src/input/wildcards.ts';
import { matchesPattern } from '../../src/ssh/config-text.ts';
import * as fc from '../property.ts';

const text = fc.string({ unit: fc.constantFrom(...'ab.*?'), maxLength: 7 });

test('wildcards match what the same regular expression matches', async () => {
  const property = fc.property(text, text, (pattern, name) => {
    const stars = RegExp.escape(pattern).replaceAll('\\*', '.*');
    expect(matchesStars(pattern, name)).toBe(new RegExp(`^${stars}$`).test(name));
    expect(matchesSshPattern(pattern, name)).toBe(new RegExp(`^${stars.replaceAll('\\?', '.')}$`).test(name));
  });
  await fc.assert(property, { seed: 1, numRuns: 3_000 });
});

test.each([`${'*'.repeat(5_000)}x`, `${'*a'.repeat(30)}x`])(
  'an SSH pattern with many stars does not hang',
  (pattern) => {
    const match = () => matchesPattern(pattern, 'a'.repeat(60));
    // Only a script's timeout can interrupt a regular expression.
    expect(runInNewContext('match()', { match }, { timeout: 20_000 })).toBe(false);
  },
);
