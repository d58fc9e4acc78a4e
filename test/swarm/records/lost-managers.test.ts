/** Selects replacements for lost managers so that the topology is preserved. */
import { describe, expect, test } from 'vitest';

import { selectSuccessors, stillLost } from '../../../src/swarm/records/lost-managers.ts';

/** `a0 b1`: names whose first letter is the datacenter. */
const machines = (names: string) =>
  names
    .split(' ')
    .filter((name) => name !== '')
    .map((name) => ({ name, datacenter: name.slice(0, 1) }));

describe('successors', () => {
  test.each([
    ['all spares if they do not outnumber the lost managers', 'a5 a6', 'c0', 'a0 b0 b1', 'a5 a6'],
    ['those in the lost ones’ datacenters', 'a5 a6 a7 b5 b6', 'a0 c0 c1', 'a1 b0', 'a5 b5'],
    ['in the datacenter with the fewest managers if the original has no spare', 'a5 b5 b6 c5', 'a0 a1 b0', 'd0', 'c5'],
    ['the same on a rerun', 'a5 a6 b5', 'a5 b5 c0', '', 'a5 b5'],
    ['all spares if no manager is lost', 'a5 a6', 'a0', '', 'a5 a6'],
  ])('are %s', (_what, spares, managing, lost, chosen) =>
    expect(
      selectSuccessors({ spares: machines(spares), survivors: machines(managing), lost: machines(lost) }).map(
        ({ name }) => name,
      ),
    ).toEqual(chosen.split(' ')),
  );
});

describe('a lost manager', () => {
  test.each([
    ['is back under its name', 'a0 b0', 'a0', 'b0'],
    ['is replaced by one in its datacenter', 'a0 b0', 'b7', 'a0'],
    ['is replaced by any other', 'a0 b0', 'c7', 'b0'],
    ['is missing until it is replaced', 'a0 b0', '', 'a0 b0'],
  ])('%s', (_what, lost, successors, left) =>
    expect(
      stillLost(machines(lost), machines(successors))
        .map(({ name }) => name)
        .join(' '),
    ).toBe(left),
  );
});
