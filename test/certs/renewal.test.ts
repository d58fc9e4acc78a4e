/** When certificates are renewed. */
import { describe, expect, test } from 'vitest';
import { renewAt, retryAfterMs } from '../../src/certs/renewal.ts';

const DAY = 86_400_000;
const month = { notBefore: 0, notAfter: 30 * DAY };

describe('renewal', () => {
  test.each([
    [0, 15],
    [0.999_999, 16.5],
  ])('random value %d: renews after %d of 30 days', (chance, days) => {
    expect(renewAt(month, chance) / DAY).toBeCloseTo(days, 3);
  });

  test('retries within seconds for a one-minute certificate, and within an hour for a one-month certificate', () => {
    expect(retryAfterMs({ notBefore: 0, notAfter: 60_000 }, 1, 30_000, 0.999)).toBeLessThanOrEqual(1_000);
    expect(retryAfterMs(month, 1, 15 * DAY, 0.999)).toBeLessThanOrEqual(3_600_000);
    expect(retryAfterMs(month, 50, 15 * DAY, 0.5)).toBeLessThanOrEqual(3_600_000);
  });

  test('always leaves time for another retry before the certificate expires', () => {
    for (let left = 10_000; left >= 3_000; left -= 1_000)
      expect(retryAfterMs({ notBefore: 0, notAfter: 60_000 }, 9, 60_000 - left, 0.999)).toBeLessThanOrEqual(left / 4);
  });
});
