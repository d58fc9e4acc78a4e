import { expect, test } from 'vitest';

import { engineKeys } from '../interfaces/engine-keys.ts';
import { missingKeys } from '../interfaces/json-keys.ts';
import { recorded } from '../interfaces/surface.ts';
import { skipReason } from './stage.ts';

test.skipIf(skipReason !== null)(
  'commands that require an engine print the released JSON keys',
  { timeout: 900_000 },
  async () => {
    const released = ['078ddfa0', 'd74d8bfe', '73b2d3bc', 'b617b9f8'].flatMap((commit) =>
      recorded(`${commit}.engine-json.txt`),
    );
    expect(missingKeys(released, await engineKeys(process.cwd()))).toEqual([]);
  },
);
