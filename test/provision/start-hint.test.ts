import { expect, test } from 'vitest';

import { formatHint } from '../../src/hint.ts';
import { startHint } from '../../src/machines/start-hint.ts';

test.each([
  [['mg0'], 'belt start mg0'],
  [['mg0', 'mg1', 'mg2'], "belt start 'mg[0:2]'"],
  [['host1'], 'Power on host1 manually.'],
  [['mg0', 'mg1', 'host1', 'host2'], "belt start 'mg[0:1]'; Power on host[1:2] manually."],
])('%j: %s', (names, text) => {
  expect(formatHint(startHint(names, (name) => (name.startsWith('host') ? 'generic' : undefined)))).toBe(text);
});
