import { expect, test } from 'vitest';

import { domainRoutes } from '../../src/operations/proxy/kind.ts';
import { certificateEntry } from '../../src/planning/domains/renewal.ts';
import { certificatesRecord, proxyKeysRecord, proxyRecord } from '../../src/swarm/domains/records.ts';
import { notesInMemory } from '../swarm/records/notes-in-memory.ts';

const until = (day) => day && { chain: '', key: '', notBefore: 0, notAfter: Date.parse(day), server: '' };

test.each([
  ['2030-03-01', null, '2030-03-01'],
  ['2030-03-01', '2030-02-01', '2030-02-01'],
  ['2030-03-01', '2030-04-01', '2030-03-01'],
  [null, '2030-02-01', '2030-02-01'],
  [null, null, 'they expire'],
])('with a certificate until %s and your own until %s, detach warns of %s', async (issued, own, expected) => {
  const swarm = notesInMemory();
  await proxyRecord.update(swarm, (proxy) => ({ ...proxy, isEnabled: true }));
  await proxyKeysRecord.update(swarm, (keys) => ({ ...keys, own: until(own) }));
  const site = { ...certificateEntry([], 'shop.example.com', ''), issued: until(issued) };
  await certificatesRecord.update(swarm, () => [site]);

  expect(await domainRoutes.detach({}, swarm)).toEqual([expect.stringContaining(`Replace it before ${expected}.`)]);
});
