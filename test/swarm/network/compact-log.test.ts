import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { compactDockerLog } from '../../../src/swarm/network/compact-log.ts';

const OWN = {
  Name: 'default',
  Labels: { team: 'shop' },
  Raft: { SnapshotInterval: 5000, LogEntriesForSlowFollowers: 200, ElectionTick: 10 },
  EncryptionConfig: { AutoLockManagers: true },
};

test.each([1, 2, 3, 4, 5, 6])(
  "restores the swarm's settings in a rerun after a crash at request %i",
  async (crashAt) => {
    const specs = [OWN];
    let requests = 0;
    const engine = async ({ body }) => {
      if (++requests === crashAt) throw new BeltError('interrupted', 'killed');
      if (body) specs.push(body);
      return { Version: { Index: specs.length }, Spec: specs.at(-1) };
    };
    const compact = () => compactDockerLog({ engine }, new AbortController().signal);

    await expect(compact()).rejects.toMatchObject({ code: 'interrupted' });
    await compact();
    expect(specs.at(-2)).toMatchObject({ ...OWN, Raft: { SnapshotInterval: 1, LogEntriesForSlowFollowers: 1 } });
    expect(specs.at(-1)).toEqual(OWN);
  },
);
