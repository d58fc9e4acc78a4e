import { expect, test } from 'vitest';

import { launch } from './launch.ts';
import { PLANTED } from './planted.ts';

test.each(Object.entries(PLANTED))(
  'the simulator finds the planted fault %s',
  { timeout: 600_000 },
  async (name, { rule, firstSeed = 1 }) => {
    const { failures } = await launch('--no-shrink', '--plant', name, '--seed', String(firstSeed));
    expect(failures).toMatchObject([{ rule }]);
  },
);
