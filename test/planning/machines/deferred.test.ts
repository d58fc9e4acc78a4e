import { expect, test } from 'vitest';

import { mergeDeferred, newLostMachine, planLostMachines } from '../../../src/planning/machines/deferred.ts';

const machine = { name: 'node1', driver: 'ec2', id: 'i-1', region: 'a', createdAt: null, tags: {} };
const off = { ...newLostMachine(machine, undefined, 0), state: 'off' };
const listedAs = (status) => ({ driver: 'ec2', machines: [{ ...machine, status }], down: [] });

test('stops and powers off a lost machine that was started again', () => {
  expect(planLostMachines([off], listedAs('active'))).toMatchObject({ toStop: [{}], toPowerOff: [off] });
  expect(Object.values(planLostMachines([off], listedAs('off'))).flat()).toEqual([]);
});

test('only stops the tasks of a machine whose disk is being read', () => {
  expect(planLostMachines([off], listedAs('active'), () => true)).toMatchObject({ toStop: [{}], toPowerOff: [] });
});

test("keeps a reader's last word, whichever copy has the later state", () => {
  const begun = { ...off, reading: { until: 9_000, at: 1 } };
  const ended = { ...off, state: 'stopped', reading: { until: 2, at: 2 } };
  for (const copies of [
    [begun, ended],
    [ended, begun],
  ])
    expect(mergeDeferred(copies, 3)).toMatchObject([{ state: 'off', reading: { until: 2 } }]);
});
