import * as v from 'valibot';
import { expect, test } from 'vitest';

import { FIREWALL_KEYS } from '../../src/machines/firewall-options.ts';

test.each([
  [['203.0.113.7'], true],
  [['203.0.113.0/24', 'anywhere'], true],
  [['0.0.0.0/0'], false],
  [['0.0.0.0/00'], false],
  [['10.0.0.0/8', '198.51.100.1/0'], false],
  [['::/0'], false],
  [[], false],
])('allow_from %j is valid: %j', (list, isValid) => {
  expect(v.safeParse(FIREWALL_KEYS.allow_from, list).success).toBe(isValid);
});

test('open_from accepts 0.0.0.0/0', () => {
  expect(v.safeParse(FIREWALL_KEYS.open_from, ['0.0.0.0/0']).success).toBe(true);
});

test.each([
  [4789, true],
  [7946, false],
  [80, false],
])('data_path_port %j is valid: %j', (port, isValid) => {
  expect(v.safeParse(FIREWALL_KEYS.data_path_port, port).success).toBe(isValid);
});
