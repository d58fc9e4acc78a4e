/** The deferred work and the groups of a cluster that a released version relocated open whole. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';

import { GroupState } from '../../src/operations/declaration/group-state.ts';
import { hasPendingWork, isLostDatacenter, lostMachines, lostName } from '../../src/planning/machines/deferred.ts';
import { readDeferredFile } from '../../src/state/deferred-file.ts';
import { decodeState } from '../../src/state/state-file.ts';
import { deferredRecord } from '../../src/swarm/records/deferred.ts';
import { readSharedMachines } from '../../src/swarm/records/shared-machines.ts';
import { factsRecord } from '../../src/workspace/facts/learn.ts';
import { releasedData, releasedRecords } from './released.ts';

describe.each(['6212358b'])('data of %s', (commit) => {
  let folder;
  beforeEach(() => {
    folder = path.join(releasedData(commit).folder, 'relocated');
  });
  const text = (file) => readFileSync(path.join(folder, file), 'utf8');

  test('the deferred work in the folder', () => {
    const entries = readDeferredFile(path.join(folder, 'cluster'));
    const { machines } = decodeState(text('cluster/state.json'), 'state.json');

    expect(entries).toMatchObject(JSON.parse(text('cluster/deferred.json')).entries);
    expect(lostMachines(entries).map(lostName)).toEqual(['mg0-lost', 'web1-lost']);
    expect(hasPendingWork(entries)).toBe(true);
    expect(isLostDatacenter('local:a', lostMachines(entries), machines)).toBe(true);
    expect([machines['mg0'].datacenter, machines['web1'].datacenter]).toEqual(['local:d', 'local:d']);
  });

  test('the cluster records', async () => {
    const { swarm, stored } = releasedRecords(folder);

    expect(stored('deferred-0')).toMatchObject([{ replacement: { rules: ['a=d'] } }, { machine: { name: 'web1' } }]);
    expect(await deferredRecord.read(swarm)).toMatchObject(stored('deferred-0'));
    expect(await readSharedMachines(swarm)).toMatchObject(stored('machines-0'));
    expect((await GroupState.read(swarm)).current).toMatchObject(stored('groups'));
    expect((await factsRecord.value(swarm)).facts).toMatchObject(stored('facts').facts);
  });
});
