import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { newCopy } from '../../../src/planning/volumes/copies.ts';
import { editDataRecord, readDataRecord, saveDataRecord } from '../../../src/swarm/volumes/data-record.ts';
import { NOTE_MAX } from '../../../src/swarm-agent/protocol/journal-calls.ts';

function managers(notes = new Map()) {
  const swarm = {
    notes,
    writesLeft: Number.POSITIVE_INFINITY,
    async cluster(call, { name, text, revision }) {
      const stored = notes.get(name) ?? { text: null, revision: 0 };
      if (call === 'notes.read') return stored;
      swarm.writesLeft -= 1;
      if (swarm.writesLeft < 0) throw new BeltError('interrupted', 'killed');
      if (text.length > NOTE_MAX) throw new BeltError('bad_request', 'too large');
      if (revision !== stored.revision) throw new BeltError('refused', 'conflict');
      return notes.set(name, { text, revision: revision + 1 }).get(name);
    },
  };
  return swarm;
}

const id = (text) => createHash('md5').update(text).digest('hex');
const entry = (name, length = 1) => {
  const copies = Array.from({ length }, (_, at) =>
    newCopy({ name: `node${at}`, nodeId: id(`${name} ${at}`), machine: null }, 0),
  );
  return { name, perNode: length > 1, copies, retained: [] };
};
const volumes = (length, copies = 1) => Array.from({ length }, (_, at) => entry(`v${at}`, copies));
const store = (swarm, entries) =>
  editDataRecord(swarm, (record) => {
    for (const one of entries) record.set(one.name, one);
  });

test('holds 10,000 volumes and one with 5,000 copies, and changes one of them with one write', async () => {
  const swarm = managers();
  await store(swarm, [...volumes(10_000), entry('shard', 5_000)]);
  swarm.writesLeft = 1;
  await store(swarm, [entry('v7', 2)]);
  const record = await readDataRecord(swarm);
  expect([record.size, record.get('v7'), record.get('shard')]).toEqual([10_001, entry('v7', 2), entry('shard', 5_000)]);
});

test('loses no entry if a writer is killed while entries outgrow their page', async () => {
  const first = managers();
  await store(first, volumes(100));
  for (let writes = 0, isDone = false; !isDone; writes += 1) {
    const swarm = Object.assign(managers(new Map(first.notes)), { writesLeft: writes });
    isDone = await store(swarm, volumes(100, 25)).then(
      () => true,
      (error) => error.code !== 'interrupted',
    );
    const record = await readDataRecord(swarm);
    expect(record.size).toBe(100);
    if (isDone) expect(record.get('v99')).toEqual(entry('v99', 25));
  }
});

test('keeps the changes of concurrent writers, and ignores an outdated observation', async () => {
  const swarm = managers();
  await Promise.all(volumes(3).map((one) => store(swarm, [one])));
  await saveDataRecord(swarm, { stored: new Map(), record: new Map([['v0', entry('v0', 2)]]) });
  expect(await readDataRecord(swarm)).toEqual(new Map(volumes(3).map((one) => [one.name, one])));
});

test('refuses a record of a newer version', async () => {
  const swarm = managers(new Map([['data', { text: '{"version":2,"pages":0,"digest":""}', revision: 1 }]]));
  await expect(store(swarm, volumes(1))).rejects.toMatchObject({ code: 'state_newer' });
});
