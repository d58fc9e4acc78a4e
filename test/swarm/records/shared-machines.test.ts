/** Shared machine records and pinned keys. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';

import { published } from '../../../src/planning/machines/shared-entries.ts';
import { readSharedMachines, updateSharedMachines } from '../../../src/swarm/records/shared-machines.ts';
import { NOTE_MAX } from '../../../src/swarm-agent/protocol/journal-calls.ts';
import { machineUid } from '../../../src/machines/identity.ts';

const random = (encoding: BufferEncoding) => randomBytes(32).toString(encoding);
const pin = (key, source = 'first-sight') => ({ keys: [`ssh-ed25519 ${key}`], source, pinnedAt: '2026' }) as never;
const entry = (day, hostKey, more = {}) => ({
  machine: {
    ...{ name: 'web1', driver: 'ec2', id: `i-${day}`, status: 'active' as const, createdAt: `2026-01-0${day}` },
    ...{ publicIpv4: null, privateIpv4: '10.0.0.1', network: null, publicOnInterface: null, sshPort: 22 },
    ...{ sshUser: 'root', memoryMb: 1, region: 'a', datacenter: 'ec2:a', image: null, size: 's', tags: {}, ...more },
  },
  hostKey,
  agentKey: null as string | null,
  removedAt: null,
});

test('a shared key changes only when an operator accepts a new one', () => {
  const [a, b] = [[entry(1, pin('A'))], [entry(1, pin('B'))]];
  expect(published(a, b, b, 0)).toEqual(a);
  expect(published(a, [entry(1, null)], b, 0)).toEqual(a);
  expect(published(a, a, b, 0)).toEqual(b);
});

test('an outdated directory neither restores a destroyed machine nor hides its replacement', () => {
  const [old, next] = [[entry(1, pin('A'))], [entry(2, pin('B'))]];
  const removed = published(old, old, [], 1);
  expect(published(removed, old, old, 2)).toEqual(removed);
  expect([published(next, old, old, 2), published(next, old, [], 2)]).toEqual([next, next]);
  expect(published(removed, [], [], 100 * 86_400_000)).toEqual([]);
});

test('a removal without quorum is shared by a later operation, unless the machine was recorded again', () => {
  const shared = [entry(1, pin('A'))];
  const removed = new Set([machineUid(shared[0].machine)]);
  expect(published(shared, [], [], 7, removed)).toMatchObject([{ removedAt: 7, hostKey: null }]);
  expect(published(shared, shared, shared, 7, removed)).toEqual(shared);
});

test('10,000 machines fit, and one change writes one page', async () => {
  const notes = new Map();
  const written: string[] = [];
  const cluster = async (call, { name, text, revision }) => {
    const note = notes.get(name) ?? { text: null, revision: 0 };
    if (call === 'notes.read') return note;
    expect([revision, text.length <= NOTE_MAX]).toEqual([note.revision, true]);
    written.push(name);
    return notes.set(name, { text, revision: revision + 1 }).get(name);
  };
  const swarm = { cluster } as never;
  const share = (all) => updateSharedMachines(swarm, all, () => all);
  const all = Array.from({ length: 10_000 }, (_, at) => ({
    ...entry(1, pin(random('base64')), { name: `n${at}`, id: random('hex') }),
    agentKey: random('hex'),
  }));
  await share(all);
  written.length = 0;
  await share(all);
  await share(all.with(200, { ...all[200]!, hostKey: pin('A\n@cert-authority *') }));
  expect(written).toEqual(['machines-1', 'machines']);
  expect((await readSharedMachines(swarm)).length).toBe(9_999);
});
