import { expect, test } from 'vitest';

import { SECTION_KEYS } from '../../../src/config/sections.ts';
import { captureRecords, restoreRecords } from '../../../src/operations/resources/copied-records.ts';
import { KINDS } from '../../../src/operations/resources/kinds.ts';
import { RECORD_RULES } from '../../../src/planning/tokens/record-rules.ts';
import { noticesRecord, testRecord } from '../../../src/swarm/notify/record.ts';
import { grantsRecord } from '../../../src/swarm/records/tokens.ts';
import { SAMPLES } from '../../e2e/kind-samples.ts';

function managers() {
  const notes = new Map();
  const cluster = async (call, { name, text, revision }) => {
    if (call === 'notes.write') notes.set(name, { text, revision: revision + 1 });
    return notes.get(name) ?? { text: null, revision: 0 };
  };
  return { cluster };
}

test.each(KINDS)('the conformance test has a sample of $name', ({ name }) => {
  expect(SAMPLES[name].works).toBeTypeOf('function');
});

test('each section of the cluster file has a kind that plans, applies and describes it', () => {
  const complete = KINDS.filter(({ schema, plan, apply, describe }) => schema && plan && apply && describe);
  // The key store belongs to the kind of members.
  expect(complete.map(({ schema }) => schema.section)).toEqual(SECTION_KEYS.filter((key) => key !== 'store'));
});

test('each token rule is for a record of a kind', () => {
  const records = KINDS.flatMap((kind) => kind.records).map(({ name }) => name);
  expect(records).toEqual(expect.arrayContaining(Object.keys(RECORD_RULES)));
});

test('a backup has every page of a record', async () => {
  const lost = managers();
  const grants = Array.from({ length: 60 }, (_, at) => ({ serial: String(at), grant: 'x'.repeat(4000), notAfter: 1 }));
  await grantsRecord.update(lost, () => grants);
  expect(await grantsRecord.storedNames(lost)).toContain('deploy-tokens-1');

  const restored = managers();
  await restoreRecords(restored, await captureRecords(lost));
  expect(await grantsRecord.read(restored)).toEqual(grants);
});

test('a restore leaves out pending requests, and a rerun keeps newer values', async () => {
  const lost = managers();
  await noticesRecord.update(lost, (value) => ({ ...value, isEnabled: true }));
  await testRecord.update(lost, (value) => ({ ...value, isRequested: true }));
  const saved = await captureRecords(lost);

  const restored = managers();
  await restoreRecords(restored, saved);
  expect((await noticesRecord.read(restored)).value.isEnabled).toBe(true);
  expect((await testRecord.read(restored)).value.isRequested).toBe(false);

  await noticesRecord.update(restored, (value) => ({ ...value, isEnabled: false }));
  await restoreRecords(restored, saved);
  expect((await noticesRecord.read(restored)).value.isEnabled).toBe(false);
});
