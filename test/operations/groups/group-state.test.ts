import * as v from 'valibot';
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { recordRoundEnd } from '../../../src/planning/groups/history.ts';
import { GroupEntry, namesOf } from '../../../src/planning/groups/specification.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { GroupState, everDeclared } from '../../../src/operations/declaration/group-state.ts';
import { expandRanges } from '../../../src/range/expand.ts';
import { CALLS } from '../../../src/swarm-agent/protocol/calls.ts';

const entry = (labels: Record<string, string>) => v.parse(GroupEntry, { count: 1, size: '1gb', labels });

test('remembers the groups, labels and names of earlier files until the cluster converges', () => {
  const groupState = new GroupState();
  const declare = (groups: Record<string, GroupEntry>) => {
    groupState.update({ former: everDeclared(groupState.current), groups });
    return Object.entries(everDeclared(groupState.current)).map(([name, { labels }]) =>
      [name, ...Object.keys(labels)].join(),
    );
  };
  expect(declare({ web: entry({ tier: 'web' }), db: entry({}) })).toEqual(['web,tier', 'db']);
  expect(declare({ web: entry({ disk: 'hdd' }) })).toEqual(['web,tier,disk', 'db']);
  expect(declare({ web: entry({}) })).toEqual(['web,tier,disk', 'db']);
  declare({ web: { ...entry({}), names: 'w[1:3]' } });
  const { web } = everDeclared(groupState.current);
  expect([web?.names, namesOf('web', web as GroupEntry).slice(-2)]).toEqual(['web[1:999] w[1:3]', ['w2', 'w3']]);
});

test('keeps controller writes made during a prompt, and refuses to overwrite changed groups', async () => {
  let [text, revision] = [null as string | null, 0];
  const cluster = (call: string, wanted: { text?: string; revision?: number }) => {
    if (call === 'notes.read') return Promise.resolve({ text, revision });
    if (wanted.revision !== revision) return Promise.reject(new BeltError('refused', 'changed'));
    [text, revision] = [wanted.text ?? null, revision + 1];
    return Promise.resolve({ revision });
  };
  const swarm = { cluster } as unknown as Parameters<typeof GroupState.read>[0];
  const declare = async (count: number, groupState: GroupState) => {
    await groupState.refresh(swarm);
    groupState.update({ groups: { web: { ...entry({}), count } } });
    await groupState.write(swarm);
  };
  await declare(1, new GroupState());
  const [operator, late, controller] = [
    await GroupState.read(swarm),
    await GroupState.read(swarm),
    await GroupState.read(swarm),
  ];
  controller.update({ history: { ...controller.current.history, heals: { web: [1] } } });
  await controller.write(swarm);
  await declare(2, operator);
  expect((await GroupState.read(swarm)).current).toMatchObject({
    groups: { web: { count: 2 } },
    history: { heals: { web: [1] } },
  });
  await expect(declare(3, late)).rejects.toMatchObject({ code: 'locked' });
});

const NOW = 1_800_000_000_000;
const NAMES = expandRanges(['web[1:5000]']);
const perName = <T>(value: (name: string) => T) => Object.fromEntries(NAMES.map((name) => [name, value(name)]));
const minutesOf = (name: string): number => Number(name.slice(3)) * 60_007;
const names = NAMES.map((name) => `${name}-europe`).join();
const joinFailures = perName((name) => `${name} cannot reach the mirror of its packages`.padEnd(300, '.'));

test.each([
  [
    'do not become nodes',
    recordRoundEnd(NO_HISTORY, { refused: {}, hadCapacity: [], notCreated: [], joinFailures }, NOW),
  ],
  ['have engines that are down', { ...NO_HISTORY, engines: perName(() => NOW) }],
  ['have lost their engines one after another', { ...NO_HISTORY, engines: perName((name) => NOW + minutesOf(name)) }],
  ['were replaced in a week', { ...NO_HISTORY, heals: { web: NAMES.map((name) => NOW + minutesOf(name)) } }],
  ['were requested with names that form no range', { ...NO_HISTORY, orders: [{ by: '', at: NOW, region: '', names }] }],
])('stores the history of 5,000 machines that %s', async (_what, history) => {
  let text: string | null = null;
  const cluster = async (call: string, params: unknown) => {
    if (call === 'notes.write') ({ text } = v.parse(CALLS[call].params, params));
    return { text, revision: 1 };
  };
  const groupState = new GroupState();
  groupState.update({ history });
  await groupState.write({ cluster } as never);
  expect((await GroupState.read({ cluster } as never)).current.history).toEqual(history);
});

test('a long failure is shortened between its commands', () => {
  const cause = 'a'.repeat(180);
  const why = `${cause} (next: belt exec ${'b'.repeat(120)}; belt rm web1)`;
  const results = { refused: {}, hadCapacity: [], notCreated: [], joinFailures: { web1: why } };
  expect(recordRoundEnd(NO_HISTORY, results, NOW).troubles.web1.why).toBe(`${cause} … belt rm web1)`);
});
