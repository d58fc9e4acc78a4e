/** Which machines serve the runtime to others. */
import { describe, expect, test } from 'vitest';

import { Seeds } from '../../src/bootstrap/seeds.ts';

describe('seeds', () => {
  test('the first machine downloads from the operator, and the others wait to download from that seed', async () => {
    const seeds = new Seeds();
    for (let count = 0; count < 3; count += 1) seeds.expect('a');
    expect(await seeds.claim('a')).toEqual({ from: 'operator', share: true });
    const others = [seeds.claim('a'), seeds.claim('a')];
    const seed = { address: '10.0.0.1:2377', path: 'x' };
    seeds.opened('a', seed);
    expect(await Promise.all(others)).toEqual([
      { from: 'seed', seed },
      { from: 'seed', seed },
    ]);
  });
  test('the next machine takes over when a seed fails', async () => {
    const seeds = new Seeds();
    seeds.expect('a');
    seeds.expect('a');
    await seeds.claim('a');
    const next = seeds.claim('a');
    seeds.settle('a');
    seeds.opened('a', null);
    expect(await next).toEqual({ from: 'operator', share: false });
  });
  test('a seed is released when no more machines are expected', async () => {
    const seeds = new Seeds();
    seeds.expect('a');
    seeds.expect('a');
    seeds.settle('a');
    let isDrained = false;
    const drained = seeds.drained('a').then(() => (isDrained = true));
    await Promise.resolve();
    expect(isDrained).toBe(false);
    seeds.settle('a');
    await drained;
    expect(isDrained).toBe(true);
  });
});
