/** A worker's reconnect backoff. */
import { describe, expect, test } from 'vitest';

import { BACKOFF, backoffMs } from '../../../src/swarm-agent/session/backoff.ts';

describe('backoff', () => {
  test.each([
    [0, 1, 1, 101],
    [0, 5000, 1, BACKOFF.spreadMsMax],
    [1, 1, 1, 202],
    [3, 1, 0.5, 404],
    [50, 1, 1, BACKOFF.lastMs],
    [50, 5000, 1, 20_000],
    [0, 100, 0, 0],
    [0, 5000, 0, 750],
    [1, 5000, 0, 0],
  ])('round %d with %d nodes and random value %d: %d ms', (rounds, nodes, random, ms) => {
    expect(backoffMs(rounds, nodes, random)).toBe(ms);
  });
});
