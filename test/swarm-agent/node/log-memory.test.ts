/** A manager whose disk was rolled back has lost entries that it acknowledged. The other managers detect this. */
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { LogMemory } from '../../../src/swarm-agent/node/log-memory.ts';
import { ManualClock } from '../../clock.ts';
import { Harness, until, type TestMachine } from './harness.ts';
import { readText } from '../../../src/swarm-agent/identity/files.ts';

describe('a manager’s record of other logs', () => {
  const folder = mkdtempSync(join(tmpdir(), 'belt-memory-'));
  afterEach(() => rmSync(folder, { recursive: true, force: true }));
  const open = (epoch = 0): LogMemory => new LogMemory(folder, epoch, new ManualClock());

  test('detects a log that ends before its commit index, across restarts, and accepts a log with a new ID', () => {
    const memory = open();
    expect(memory.observe('b', { log: 'x', last: 9, committed: 7 })).toBeNull();
    expect(memory.observe('b', { log: 'x', last: 7, committed: 0 })).toBeNull();
    expect(memory.observe('b', { log: 'x', last: 6, committed: 6 })).toBe(7);
    memory.write(5);
    const again = open();
    expect([again.log, again.committed]).toEqual([memory.log, 5]);
    expect(again.observe('b', { log: 'x', last: 6, committed: 6 })).toBe(7);
    expect(again.observe('b', { log: 'y', last: 0, committed: 0 })).toBeNull();
  });

  test('resets for a new epoch or a corrupt file', () => {
    const { log, write } = { log: open().log, write: () => open().write(5) };
    write();
    expect(open(1).committed).toBe(0);
    writeFileSync(join(folder, 'memory.json'), '{"epoch":');
    expect(open().log).not.toBe(log);
  });
});

describe('a disk rollback', () => {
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
  const waitForManagers = (via: TestMachine, count: number) =>
    until(async () => (await reachable(via)).length === count, `${count} managers`);
  /** Writes, and waits until the managers have exchanged their log positions, which happens once per second. */
  const write = async (via: TestMachine, times = 5): Promise<void> => {
    for (let i = 0; i < times; i += 1)
      await harness.client.cluster([via.endpoint], 'nodes.label', { node: 'mg0', set: { n: `${times} ${i}` } });
    const names = await reachable(via);
    const managers = names.map((name) => harness.machines.get(name)!);
    const applied = Math.max(...managers.map(({ agent }) => agent!.manager!.group.status().applied));
    const hasRecorded = ({ files }: TestMachine): boolean => {
      const { others = [] } = JSON.parse(readText(join(files.paths.raft, 'memory.json')) ?? '{}');
      return others.filter(([, { committed }]) => committed >= applied).length >= names.length - 1;
    };
    await until(() => managers.every(hasRecorded), 'each manager has recorded the positions of the others');
  };
  const copy = async (machine: TestMachine): Promise<void> => {
    await harness.stop(machine);
    cpSync(machine.files.paths.raft, copyOf(machine), { recursive: true });
    await harness.start(machine);
  };
  const rollBack = (machine: TestMachine): void => {
    rmSync(machine.files.paths.raft, { recursive: true });
    if (existsSync(copyOf(machine))) cpSync(copyOf(machine), machine.files.paths.raft, { recursive: true });
  };
  const awaitProblem = async ({ endpoint }: TestMachine, what: string): Promise<string> => {
    const reported = async () =>
      (await harness.client.call(endpoint, 'node.health', {})).problems.find((problem) => problem.includes(what));
    return until(reported, `the agent reports: ${what}`);
  };

  test.each(['older', 'emptied'])('(%s) excludes the manager from voting and quorum under any leader', async (how) => {
    const {
      managers: [mg0, mg1, mg2],
    } = await harness.cluster(3);
    if (how === 'older') await copy(mg2!);
    await waitForManagers(mg0!, 3);
    await write(mg0!);
    await harness.stop(mg2!);
    rollBack(mg2!);
    // Restart the leader, so that it loses its in-memory position of mg2.
    await harness.stop(mg0!);
    await harness.start(mg0!);
    await waitForManagers(mg0!, 2);
    await harness.start(mg2!);
    expect(await awaitProblem(mg2!, 'its disk was rolled back')).toContain('belt swarm replace mg2 mg2');
    await write(mg1!, 2);
    expect(await reachable(mg1!)).toEqual(['mg0', 'mg1']);
    // The others keep dialing mg2 while it is a member, and it refuses every connection.
    const reported = mg1!.lines.filter((line) =>
      line.includes('refused the connection: this manager has stopped participating'),
    );
    expect(reported.filter((line) => line.includes(mg2!.agent!.identity.certificate.name))).toHaveLength(1);
  });

  test('of a majority does not truncate the log of the intact manager', async () => {
    const {
      managers: [mg0, mg1, mg2],
    } = await harness.cluster(3);
    for (const machine of [mg1!, mg2!]) {
      await copy(machine);
      await waitForManagers(mg0!, 3);
    }
    await write(mg0!);
    await harness.stop(mg2!, mg1!, mg0!);
    for (const machine of [mg1!, mg2!]) rollBack(machine);
    for (const machine of [mg1!, mg2!]) await harness.start(machine);
    await waitForManagers(mg1!, 2);
    const agent = await harness.start(mg0!);
    for (const machine of [mg1!, mg2!]) await awaitProblem(machine, 'its disk was rolled back');
    expect(agent.manager?.group.state.node('mg0')?.labels).toEqual({ n: '5 4' });
  });
});
