/** Small samples of the searches. `.ci/full` and `.ci/search` run them at full size. */
import { describe, expect, test } from 'vitest';

import { launch, reportsOf } from './launch.ts';

describe('the lifecycle simulator', () => {
  test('finds no fault in 30 histories, in which every command succeeds at least once', async () => {
    const summary = await launch('--seeds', '30');
    expect(reportsOf(summary)).toBe('');
    expect(summary.writes).toBeGreaterThan(250);
    expect(summary.commands['service logs'][0]).toBeGreaterThan(0);
    expect(Object.entries(summary.commands).filter(([, exits]) => !exits[0])).toEqual([]);
  });

  test('finds no fault in histories with backups, restores and lost clusters', async () => {
    const summary = await launch('--backups', '--seeds', '25');
    expect(reportsOf(summary)).toBe('');
    expect(summary.commands['backup restore'][0]).toBeGreaterThan(20);
  });

  test('a declined question loses nothing, while time passes and nodes fail at the prompts', async () => {
    const summary = await launch('--prompts', '--backups', '--seeds', '8');
    expect(reportsOf(summary)).toBe('');
    expect(summary.commands['apply'][5]).toBeGreaterThan(0);
  });

  test('commands succeed although Docker loses an answer, or elects a leader', async () => {
    const summary = await launch('--upsets', '17', '--failures', '10');
    expect(reportsOf(summary)).toBe('');
    expect(summary.histories).toBeGreaterThan(150);
  });

  test('servers are added, invited and replaced despite kills and reboots', async () => {
    const summary = await launch('--servers', '--seed', '3', '--steps', '20');
    expect(reportsOf(summary)).toBe('');
    for (const command of ['swarm add', 'swarm invite', 'backup restore'])
      expect(summary.commands[command][0]).toBeGreaterThan(0);
  });

  test('disks keep their rules through kills, cloud faults and random histories', async () => {
    expect(reportsOf(await launch('--disk-stories', '13'))).toBe('');
    expect(reportsOf(await launch('--disks', '--backups', '--seeds', '3'))).toBe('');
  });

  test('a Compose project keeps its data through a kill during its move', async () => {
    expect(reportsOf(await launch('--takeovers', '7'))).toBe('');
  });

  test('a node that returns after a killed cluster restore starts nothing on its replaced copy', async () => {
    expect(reportsOf(await launch('--survivors', '10'))).toBe('');
  });

  test('a disturbed relocation ends with one writer and the newest reachable data', async () => {
    expect(reportsOf(await launch('--relocations', '107'))).toBe('');
  });

  test('belt recover ends with a healthy cluster, or names what is missing', async () => {
    expect(reportsOf(await launch('--recover', '37'))).toBe('');
  });

  test('a recovery on the smaller side of a partition is safe from the other, and reports every lost write', async () => {
    const summary = await launch('--partitions', '61', '--failures', '10');
    expect(reportsOf(summary)).toBe('');
    expect(summary.commands.recover[0]).toBeGreaterThan(summary.histories);
    expect(summary.commands.keep[5]).toBeGreaterThan(0);
  });

  test('a former holder opens only what belt access lists', async () => {
    const summary = await launch('--access', '--seeds', '6', '--steps', '6');
    expect(reportsOf(summary)).toBe('');
    expect(summary.commands['backup restore'][0]).toBeGreaterThan(2);
  });

  test('a new checkout sees what the last command saw, whatever happens to the store', async () => {
    const summary = await launch('--team', '--seeds', '4', '--steps', '6');
    expect(reportsOf(summary)).toBe('');
    expect(summary.commands.recover[0]).toBeGreaterThan(8);
  });

  test('a killed recover, join or apply ends with whole nodes after its rerun', async () => {
    expect(reportsOf(await launch('--admissions', '5', '--failures', '10'))).toBe('');
  });
});
