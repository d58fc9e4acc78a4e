import { expect, test } from 'vitest';

import { baseImageTags, withBaseImage } from '../../src/machines/base-image.ts';
import { checkLabel } from '../../src/operations/orders/snapshots.ts';
import { withPrepare } from '../../src/planning/groups/specification.ts';
import {
  imageFor,
  imageKey,
  imageLabel,
  planPreparedImages,
  preparedAmong,
} from '../../src/provision/prepared-images.ts';

const nowMs = Date.parse('2027-01-01');
const need = { key: imageKey('debian'), region: 'fra1', memoryMb: 2048 };

function image({ owner = 'belt-prepared', key = need.key, version = '1', days = 0, ...rest } = {}) {
  const name = `${owner}@${checkLabel(imageLabel({ key, reportedKey: imageKey('ami-1') }, version, nowMs))}`;
  const createdAt = new Date(nowMs - days * 86_400_000).toISOString();
  return preparedAmong([{ name, createdAt, regions: ['fra1'], status: 'ready', ...rest }])[0];
}
const plan = (needs, images, isGlobal = false) => planPreparedImages(needs, images, { version: '1', nowMs, isGlobal });

test('the smallest size builds one image for each region, or one for all', () => {
  const small = { ...need, memoryMb: 512 };
  const remote = { ...need, region: 'nyc3' };
  expect(plan([need, remote, small], []).builds).toEqual([small, remote]);
  expect(plan([need, remote, small], [], true).builds).toEqual([small]);
});

test.each([
  [{ version: '0' }, true],
  [{ days: 30 }, true],
  [{ key: imageKey('ubuntu') }, false],
  [{ regions: ['nyc3'] }, false],
  [{ status: 'error' }, false],
  [{ status: 'new' }, false],
])('an image with %o is renewed (usable until then: %s)', (difference, isUsable) => {
  const old = image(difference);
  expect(plan([need], [old])).toEqual({ builds: [need], current: [], obsolete: [old] });
  expect(imageFor([old], need) !== undefined).toBe(isUsable);
});

test("an operator's images are used but never removed, and other snapshots are ignored", () => {
  const images = [image({ owner: 'prepared' }), image({ owner: 'prepared', days: 90 })];
  expect(plan([need], images)).toEqual({ builds: [], current: [images[0]], obsolete: [] });
  expect(image({ owner: 'node1' })).toBeUndefined();
});

test("a recovery finds an image by the cloud's name for its base", () => {
  expect(imageFor([image()], { ...need, key: imageKey('ami-1') })).toEqual(image());
});

test.each([null, 'debian-13', 'Debian 13 (générique)', `/subscriptions/${'x'.repeat(180)}`])(
  'tags keep the base image %s',
  (base) => {
    const tags = baseImageTags(base);
    for (const value of Object.values(tags)) expect(value).toMatch(/^[0-9a-z]{1,63}$/);
    expect(withBaseImage({ image: 'snap-1', tags }).image).toBe(base);
  },
);

test('a group overrides the top-level key, and plain machines are not prepared', () => {
  const size = '1gb';
  const { web, db, plain } = withPrepare(
    { web: { size }, db: { size, prepare: false }, plain: { size, role: 'none' } },
    true,
  );
  expect(web.prepare).toBe(true);
  expect([db.prepare, plain.prepare]).not.toContain(true);
});
