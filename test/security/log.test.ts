/**
 * Threat: anonymous callers that fill the log. Refusals are aggregated and do not displace other lines, and the log
 * file has a size limit.
 */
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { expect, test } from 'vitest';

import { BeltError } from '../../src/errors.ts';
import { LogBuffer } from '../../src/swarm-agent/node/log-buffer.ts';
import { boundedFile } from '../../src/swarm-agent/node/log-file.ts';
import { Refusals } from '../../src/swarm-agent/transport/refusals.ts';

const certificateError = (text: string): BeltError => new BeltError('certificate', text);

/** A refusal log with a manually fired timer. */
function refusals() {
  const lines: string[] = [];
  let minute: () => void = () => undefined;
  const after = (_ms: number, action: () => void): (() => void) => {
    minute = action;
    return () => undefined;
  };
  const refusalLog = new Refusals({ now: () => 0, monotonic: () => 0, after }, (line) => void lines.push(line));
  return { refusalLog, lines, minute: () => minute() };
}

test('logs a flood of refusals as one line plus one per minute', () => {
  const { refusalLog, lines, minute } = refusals();
  for (let i = 0; i < 100_000; i += 1) refusalLog.add('::ffff:203.0.113.7', certificateError('no certificate'));
  expect(lines).toEqual(['refused 203.0.113.7: no certificate']);
  minute();
  expect(lines[1]).toBe('refused 203.0.113.7: no certificate (repeated 99999 times in the last minute)');
  refusalLog.add('203.0.113.7', certificateError('no certificate'));
  expect(lines.length).toBe(3);
});

test('limits the lines even for many addresses and reasons', () => {
  const { refusalLog, lines, minute } = refusals();
  for (let i = 0; i < 50_000; i += 1)
    refusalLog.add(`2001:db8:${(i % 5_000).toString(16)}::1`, certificateError(`reason ${i}`));
  minute();
  expect(lines.length).toBeLessThan(40);
  expect(lines.at(-1)).toMatch(/^refused \d+ other connections in the last minute$/);
  const one = refusals();
  for (let i = 0; i < 1_000; i += 1)
    one.refusalLog.add(`2001:db8::${i.toString(16)}`, certificateError('x'.repeat(1_000)));
  expect(one.lines.length).toBe(1);
  expect(one.lines[0]!.length).toBeLessThan(300);
});

test('refusals do not displace other lines from node.logs', () => {
  let now = 0;
  const buffer = new LogBuffer(
    () => undefined,
    () => (now += 1),
  );
  buffer.add('the disk is full');
  for (let i = 0; i < 50_000; i += 1) buffer.addRefusal(`refused ${i}`);
  buffer.add('role: manager');
  const tail = buffer.tail(100);
  expect(tail.map((line) => line.slice(25)).filter((line) => !line.startsWith('refused'))).toEqual([
    'the disk is full',
    'role: manager',
  ]);
  expect([tail.length, buffer.tail(1).length, buffer.tail(0).length]).toEqual([27, 1, 0]);
});

test('rotates a log file at its size limit', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-log-'));
  const file = path.join(folder, 'agent.log');
  const fd = openSync(file, 'a');
  try {
    const write = boundedFile(fd, 10_000)!;
    for (let i = 0; i < 1_000; i += 1) write(`line ${i}`.padEnd(99));
    expect(statSync(file).size).toBeLessThanOrEqual(10_000);
    expect(statSync(`${file}.1`).size).toBeLessThanOrEqual(10_000);
    expect(readFileSync(file, 'utf8').trimEnd().endsWith('line 999')).toBe(true);
  } finally {
    closeSync(fd);
    rmSync(folder, { recursive: true });
  }
});
