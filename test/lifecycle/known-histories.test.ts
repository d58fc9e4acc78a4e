/** The simulator's histories with known outcomes. They are apart from simulator.test.ts, so that both can run at once. */
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';

import { launch, reportsOf } from './launch.ts';

const REGRESSIONS = fileURLToPath(new URL('regressions.json', import.meta.url));

describe('the lifecycle simulator', () => {
  test('every drill has its known outcome', async () => {
    expect(reportsOf(await launch('--drills', '--seeds', '12'))).toBe('');
  });

  test('every story keeps the rules, and matches its transcript', async () => {
    expect(reportsOf(await launch('--stories', '--failures', '100'))).toBe('');
  });

  test('all views agree on each breakage, and no failed request passes for a good result', async () => {
    expect(reportsOf(await launch('--verdicts', '--failures', '100'))).toBe('');
  });

  test('prepared images are used, renewed and cleaned up', async () => {
    expect(reportsOf(await launch('--images', '--failures', '100'))).toBe('');
  });

  test('passes the histories that once failed', async () => {
    const summary = await launch('--replay', REGRESSIONS, '--failures', '100');
    expect(reportsOf(summary)).toBe('');
    expect(summary.writes).toBeGreaterThan(0);
  });

  test('restores every complete backup after a year of schedules and failures', async () => {
    const summary = await launch('--year', '7');
    expect(reportsOf(summary)).toBe('');
    expect(summary.commands['backup restore'][0]).toBeGreaterThan(4);
  });

  test('an unattended year notifies each problem once, and its state levels off', async () => {
    expect(reportsOf(await launch('--unattended', '240', '--stacks', '2'))).toBe('');
  });

  test('services and groups scale as the commands promise', async () => {
    const summary = await launch('--autoscaling', '--failures', '100');
    expect(reportsOf(summary)).toBe('');
    expect(summary.commands.keep[0]).toBeGreaterThan(20);
  });

  test('each form of provider outage leaves its machines alone, and stops no work on the others', async () => {
    const summary = await launch('--outages', '4', '--seeds', '2');
    expect(reportsOf(summary)).toBe('');
    expect(summary.commands.apply).toEqual({ 0: 8, 5: 8 });
  });

  test('outdated folders start no second swarm, and act on no wrong machine', async () => {
    const summary = await launch('--recoveries', '--seeds', '20');
    expect(reportsOf(summary)).toBe('');
    for (const command of ['backup restore', 'swarm rebuild'])
      expect(Object.keys(summary.commands[command])).toEqual(expect.arrayContaining(['0', '5']));
  });
});
