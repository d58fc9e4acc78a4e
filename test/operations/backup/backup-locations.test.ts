/** Downloads a backup from a manager in parts. */
import { expect, test } from 'vitest';

import { readParts } from '../../../src/operations/backup-store/backup-locations.ts';
import { PART_BYTES } from '../../../src/swarm-agent/protocol/backup-calls.ts';

/** A fake manager that returns `chunkSize(left)` bytes per request, and records the requested offsets. */
function manager(bytes: number, chunkSize: (left: number) => number) {
  const offsets: number[] = [];
  const node = (_machine: string, _call: string, { offset }: { readonly offset: number }) => {
    offsets.push(offset);
    return Promise.resolve({ backups: [], part: Buffer.alloc(chunkSize(bytes - offset)).toString('base64') });
  };
  return { offsets, read: () => readParts({ node } as never, 'mg0', { name: 'b', bytes }) };
}

test('reads full parts and then the remainder', async () => {
  const { offsets, read } = manager(PART_BYTES + 7, (left) => Math.min(PART_BYTES, left));
  expect((await read()).length).toBe(PART_BYTES + 7);
  expect(offsets).toEqual([0, PART_BYTES]);
});

test.each([0, 1, 1001])('fails if the manager sends %i bytes instead of 1000', async (sent) => {
  const { offsets, read } = manager(1000, () => sent);
  await expect(read()).rejects.toMatchObject({ code: 'failed', machine: 'mg0' });
  expect(offsets).toEqual([0]);
});
