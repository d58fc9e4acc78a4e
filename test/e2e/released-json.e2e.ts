import { expect, test } from 'vitest';

import { engineKeys } from '../interfaces/engine-keys.ts';
import { missingKeys } from '../interfaces/json-keys.ts';
import { isRecorded, recorded, RELEASES } from '../interfaces/surface.ts';
import { skipReason } from './stage.ts';

test.skipIf(skipReason !== null)(
  'commands that require an engine print the released JSON keys',
  { timeout: 900_000 },
  async () => {
    const released = RELEASES.map((commit) => `${commit}.engine-json.txt`)
      .filter(isRecorded)
      .flatMap(recorded);
    expect(missingKeys(released, await engineKeys(process.cwd()))).toEqual([]);
  },
);
