/** Managers whose disks were put back to an older state have forgotten what they promised: the others remember. */
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { LogMemory } from '../../../src/swarm-agent/node/log-memory.ts';
import { HandClock } from '../../clock.ts';
import { Harness, until, type TestMachine } from './harness.ts';
import { readText } from '../../../src/swarm-agent/identity/files.ts';

describe('the memory of a manager', () => {
  const folder = mkdtempSync(join(tmpdir(), 'belt-memory-'));
  afterEach(() => rmSync(folder, { recursive: true, force: true }));
  const open = (epoch = 0): LogMemory => new LogMemory(folder, epoch, new HandClock());

  test('knows a log that ends before what it had for certain, over restarts; another log of that manager is new', () => {
    const memory = open();
    expect(memory.hear('b', { log: 'x', last: 9, committed: 7 })).toBeNull();
    expect(memory.hear('b', { log: 'x', last: 7, committed: 0 })).toBeNull();
    expect(memory.hear('b', { log: 'x', last: 6, committed: 6 })).toBe(7);
    memory.write(5);
    const again = open();
    expect([again.log, again.committed]).toEqual([memory.log, 5]);
    expect(again.hear('b', { log: 'x', last: 6, committed: 6 })).toBe(7);
    expect(again.hear('b', { log: 'y', last: 0, committed: 0 })).toBeNull();
  });

  test('is of one epoch, and a damaged file is none', () => {
    const { log, write } = { log: open().log, write: () => open().write(5) };
    write();
    expect(open(1).committed).toBe(0);
    writeFileSync(join(folder, 'memory.json'), '{"epoch":');
    expect(open().log).not.toBe(log);
  });
});

describe('a disk that was put back', () => {
  let harness: Harness;
  beforeEach(() => {
    harness = new Harness();
  });
  afterEach(() => harness.close());

  const copyOf = ({ name }: TestMachine): string => join(harness.root, `${name}.copy`);
  const reachable = async (via: TestMachine): Promise<string[]> => {
    const { managers } = await harness.client.cluster([via.endpoint], 'cluster.status', {});
    return managers.filter(({ status }) => status !== 'unreachable').map(({ name }) => name);
  };
  const all = (via: TestMachine, count: number) =>
    until(async () => (await reachable(via)).length === count, `${count} managers`);
  /** Writes, and waits until each manager has told the others how far it is: once a second. */
  const write = async (via: TestMachine, times = 5): Promise<void> => {
    for (let i = 0; i < times; i += 1)
      await harness.client.cluster([via.endpoint], 'nodes.label', { node: 'mg0', set: { n: `${times} ${i}` } });
    const names = await reachable(via);
    const managers = names.map((name) => harness.machines.get(name)!);
    const applied = Math.max(...managers.map(({ agent }) => agent!.manager!.group.status().applied));
    const hasHeard = ({ files }: TestMachine): boolean => {
      const { others = [] } = JSON.parse(readText(join(files.paths.raft, 'memory.json')) ?? '{}');
      return others.filter(([, { committed }]) => committed >= applied).length >= names.length - 1;
    };
    await until(() => managers.every(hasHeard), 'each manager has recorded the positions of the others');
  };
  const copy = async (machine: TestMachine): Promise<void> => {
    await harness.stop(machine);
    cpSync(machine.files.paths.raft, copyOf(machine), { recursive: true });
    await harness.start(machine);
  };
  const putBack = (machine: TestMachine): void => {
    rmSync(machine.files.paths.raft, { recursive: true });
    if (existsSync(copyOf(machine))) cpSync(copyOf(machine), machine.files.paths.raft, { recursive: true });
  };
  const says = async ({ endpoint }: TestMachine, what: string): Promise<string> => {
    const told = async () =>
      (await harness.client.call(endpoint, 'node.health', {})).problems.find((problem) => problem.includes(what));
    return until(told, `it says: ${what}`);
  };

  test.each(['older', 'emptied'])('(%s) keeps its manager from voting and counting, whoever leads now', async (how) => {
    const {
      managers: [mg0, mg1, mg2],
    } = await harness.cluster(3);
    if (how === 'older') await copy(mg2!);
    await all(mg0!, 3);
    await write(mg0!);
    await harness.stop(mg2!);
    putBack(mg2!);
    // The leader that knew how far mg2 was has forgotten it too.
    await harness.stop(mg0!);
    await harness.start(mg0!);
    await all(mg0!, 2);
    await harness.start(mg2!);
    expect(await says(mg2!, 'its disk was rolled back')).toContain('belt swarm replace mg2 mg2');
    await write(mg1!, 2);
    expect(await reachable(mg1!)).toEqual(['mg0', 'mg1']);
    // It is dialed for as long as it is there, and turns everybody away.
    const told = mg1!.lines.filter((line) =>
      line.includes('refused the connection: this manager has stopped participating'),
    );
    expect(told.filter((line) => line.includes(mg2!.agent!.identity.certificate.name))).toHaveLength(1);
  });

  test('of a majority takes nothing from the one that still has all', async () => {
    const {
      managers: [mg0, mg1, mg2],
    } = await harness.cluster(3);
    for (const machine of [mg1!, mg2!]) {
      await copy(machine);
      await all(mg0!, 3);
    }
    await write(mg0!);
    await harness.stop(mg2!, mg1!, mg0!);
    for (const machine of [mg1!, mg2!]) putBack(machine);
    for (const machine of [mg1!, mg2!]) await harness.start(machine);
    await all(mg1!, 2);
    const agent = await harness.start(mg0!);
    for (const machine of [mg1!, mg2!]) await says(machine, 'its disk was rolled back');
    expect(agent.manager?.group.state.node('mg0')?.labels).toEqual({ n: '5 4' });
  });
});
