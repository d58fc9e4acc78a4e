/** Files that released versions wrote open without losing anything. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';

import { decodeState } from '../../src/state/state-file.ts';
import { AgentFiles } from '../../src/swarm-agent/identity/files.ts';
import { NodeDisk } from '../../src/swarm-agent/log/node-disk.ts';
import { RaftStorage } from '../../src/swarm-agent/member/storage.ts';
import { revokedAfter } from '../../src/swarm-agent/store/revocations.ts';
import { decodeSnapshot, encodeSnapshot } from '../../src/swarm-agent/store/snapshot.ts';
import { ReplicatedState } from '../../src/swarm-agent/store/state.ts';
import { agentCacheIn } from '../../src/swarm/client/agent-cache.ts';
import { readArchive } from '../../src/swarm/recovery/backup-archive.ts';
import { readIdentities } from '../../src/swarm/recovery/backup-keys.ts';
import { RELEASES, releasedData } from './released.ts';

const text = (...parts: string[]) => readFileSync(path.join(...parts), 'utf8');
const NODES = [
  { name: 'mg0', role: 'manager', labels: {}, datacenter: 'local:a' },
  { name: 'node1', role: 'worker', labels: { tier: 'web' }, datacenter: 'local:a' },
];
const byName = <T extends { name: string }>(nodes: Iterable<T>) =>
  [...nodes].sort((a, b) => a.name.localeCompare(b.name));

describe.each(['15f9483', ...RELEASES])('data of %s', (commit) => {
  test('the cluster folder', () => {
    const folder = path.join(releasedData(commit).folder, '.belt/default');
    const state = decodeState(text(folder, 'state.json'), 'state.json');
    expect(Object.keys(state.machines).sort()).toEqual(['mg0', 'node1', 'node2']);
    expect(state).toMatchObject(JSON.parse(text(folder, 'state.json')).body);
    const cache = agentCacheIn(folder);
    const { managers, leader, keys } = JSON.parse(text(folder, 'agents.json'));
    expect([cache.managers, cache.leader]).toEqual([managers, leader]);
    expect(managers).toMatchObject([{ name: 'mg0' }]);
    expect(Object.fromEntries(cache.bootstrapped.map((name) => [name, cache.keyOf(name)]))).toEqual(keys);
  });

  test.each(['mg0', 'node1'])('the agent files of %s', (machine) => {
    const files = new AgentFiles(path.join(releasedData(commit).folder, machine));
    expect(files.config()).toMatchObject(JSON.parse(text(files.paths.config)));
    const node = JSON.parse(text(files.paths.node));
    expect(files.node()).toMatchObject({ ...node, membership: { ...node.membership, revoked: { entries: [] } } });
    // From version 2 on, the first entry holds the version.
    const stored = JSON.parse(text(files.paths.revoked)).filter((entry) => entry[2]?.version === undefined);
    expect(stored).not.toEqual([]);
    const revoked = files.revoked();
    expect(revoked).toEqual(stored.map((entry) => (typeof entry === 'string' ? [entry, Date.UTC(2100, 0)] : entry)));
    files.saveRevoked(revoked);
    expect(files.revoked()).toEqual(revoked);
  });

  test('the Raft log and a snapshot', () => {
    const { folder } = releasedData(commit, { withLog: true });
    const disk = new NodeDisk(path.join(folder, 'mg0/var/lib/belt/raft/log'));
    const storage = new RaftStorage({ disk, onDurable: () => {}, onFailed: () => {} });
    const replayed = storage.foresee(new ReplicatedState());
    storage.close();
    const restored = decodeSnapshot(readFileSync(path.join(folder, 'snapshot.jsonl')));
    for (const state of [replayed, restored, decodeSnapshot(encodeSnapshot(restored))]) {
      expect(byName(state.tables.nodes.values())).toMatchObject(NODES);
      expect(state.node('mg0')?.network).toBe(commit === '15f9483' ? null : 'local');
      expect(revokedAfter(state.tables, 0, state.at).entries).not.toEqual([]);
    }
    expect(restored.tables.nodes).toEqual(replayed.tables.nodes);
    expect(restored.tables.certificates).toEqual(replayed.tables.certificates);
  });

  test('the backup', async () => {
    const { folder } = releasedData(commit);
    const isEncrypted = !['15f9483', '2e1f4e6b'].includes(commit);
    const backup = await readArchive(readFileSync(path.join(folder, 'backup')), 'backup', {
      identities: async () => readIdentities(text(folder, '.belt/default/backup.key'), 'backup.key'),
      roots: isEncrypted ? [text(folder, '.belt/default/ca.crt')] : null,
      revoked: new Set(),
    });
    expect(byName(backup.agents.nodes)).toMatchObject(NODES);
    if (isEncrypted) expect(backup.machines.map(({ name }) => name).sort()).toEqual(['mg0', 'node1', 'node2']);
    else expect(backup.agents).toMatchObject(JSON.parse(text(folder, 'backup')).backup);
  });
});
