/** The small sibling of `npm run suite -- clouds:progress`, which makes 5,000. */
import { expect, test } from 'vitest';

import { liesOf, watchCreate } from './progress.ts';

test.each([
  ['digitalocean', 600, 1.5],
  ['ec2', 600, 30],
  ['azure', 600, 10],
] as const)(
  '%s: the progress of belt create tells the truth',
  async (cloud, machines, scale) => {
    const run = await watchCreate(cloud, machines, scale);
    expect(liesOf(cloud, run, machines), run.stderr).toEqual([]);
  },
  120_000,
);
