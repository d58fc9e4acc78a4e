import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { raiseLevel } from '../../../src/swarm-agent/control/level.ts';
import type { RaftGroup } from '../../../src/swarm-agent/member/group.ts';
import type { Change } from '../../../src/swarm-agent/store/commands.ts';

/** `levels` maps each manager to its supported level, or null if unreachable. mg0 leads a level 1 cluster. */
async function raise(levels: Record<string, number | null>, level = 2): Promise<unknown> {
  const written: Change[] = [];
  const nodes = new Map(
    Object.keys(levels).map((name) => [name, { id: name, name, role: 'manager', address: 'h:1', network: null }]),
  );
  const group = {
    id: 'mg0',
    state: { tables: { cluster: { level: 1 }, nodes } },
    write: (_id: string, change: Change) => Promise.resolve(written.push(change)),
  } as unknown as RaftGroup;
  const call = ({ name }: { name: string }): Promise<unknown> => {
    const known = levels[name] ?? null;
    return known === null
      ? Promise.reject(new BeltError('unreachable', 'no response'))
      : Promise.resolve({ level: known });
  };
  try {
    await raiseLevel(group, { call } as unknown as Parameters<typeof raiseLevel>[1], level);
    return written;
  } catch (error) {
    const { message, next } = error as BeltError;
    return [message, next];
  }
}

test.each([
  ['all support it', { mg0: 2, mg1: 2, mg2: 3 }, [{ type: 'cluster.level', level: 2 }]],
  [
    'an older release',
    { mg0: 2, mg1: 1, mg2: 1 },
    [
      'This feature requires support on every manager: the agent is too old on mg1 mg2',
      'belt swarm upgrade --agent mg1 mg2',
    ],
  ],
  [
    'a manager that is off',
    { mg0: 2, mg1: null },
    ['This feature requires support on every manager: no response from mg1', 'belt swarm status'],
  ],
])('raises the level only if every manager supports it: %s', async (_case, levels, expected) => {
  expect(await raise(levels)).toEqual(expected);
});

test('does not query managers if the cluster already has the level', async () => {
  expect(await raise({ mg0: 2, mg1: null }, 1)).toEqual([]);
});
