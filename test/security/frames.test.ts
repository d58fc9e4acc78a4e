/**
 * Threat: memory and time spent on a message that never ends. A frame's timeout starts at its first byte, incomplete
 * frames share a memory limit, and roles with only small calls have a small frame limit.
 */
import { duplexPair, type Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';

import { expect, test } from 'vitest';

import { FRAME_LIMITS, encodeFrame } from '../../src/swarm-agent/protocol/frames.ts';
import { encodeRequest } from '../../src/swarm-agent/protocol/wire.ts';
import type { CallerIdentity } from '../../src/swarm-agent/rpc/authorize.ts';
import type { HandlerOf } from '../../src/swarm-agent/rpc/dispatch.ts';
import { callMemories } from '../../src/swarm-agent/rpc/call-memory.ts';
import { JOIN_RATE, RateLimiters, CALLER_RATE } from '../../src/swarm-agent/rpc/limiter.ts';
import { serveCalls, serveJoin } from '../../src/swarm-agent/rpc/server.ts';
import { ADMISSION, blockOf } from '../../src/swarm-agent/transport/admission.ts';
import { FrameMemory, readFrames } from '../../src/swarm-agent/transport/frame-reader.ts';
import { PeerLinks } from '../../src/swarm-agent/transport/peer-links.ts';
import { HELLO_FRAME, PING_FRAME } from '../../src/swarm-agent/transport/raft-codec.ts';
import { ManualClock } from '../clock.ts';

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A frame reader with manually fired timers. */
function reader(memory: FrameMemory, limit: number = FRAME_LIMITS.call) {
  const [ours, theirs] = duplexPair();
  const timers: { ms: number; fire: () => void }[] = [];
  const failures: unknown[] = [];
  let frames = 0;
  readFrames(theirs, {
    limit,
    memory,
    onFrame: () => void (frames += 1),
    onFailure: (error) => void failures.push(error),
    after: (ms, fire) => {
      const timer = { ms, fire };
      timers.push(timer);
      return () => void timers.splice(timers.indexOf(timer), 1);
    },
  });
  return { ours, theirs, timers, failures, frames: () => frames };
}

test('a slowly sent frame times out from its first byte, and releases its memory', async () => {
  const memory = new FrameMemory(FRAME_LIMITS.call);
  const { ours, timers, failures, frames } = reader(memory);
  const bytes = encodeFrame(1, 'x'.repeat(1_000));
  ours.write(bytes);
  await turn();
  expect([frames(), timers.length, memory.taken]).toEqual([1, 0, 0]);
  for (let at = 0; at < 500; at += 10) {
    ours.write(bytes.subarray(at, at + 10));
    await turn();
  }
  expect([timers.length, memory.taken]).toEqual([1, 1_000]);
  expect(timers[0]!.ms).toBeLessThanOrEqual(80_000);
  timers[0]!.fire();
  expect(failures).toMatchObject([{ code: 'timeout' }]);
  expect(memory.taken).toBe(0);
});

test('150 incomplete frames stay within the shared memory limit', async () => {
  const memory = callMemories().trusted.requests;
  const header = Buffer.alloc(6);
  header.writeUInt32BE(FRAME_LIMITS.call + 2);
  header.set([1, 1], 4);
  const readers = Array.from({ length: 150 }, () => reader(memory));
  for (const { ours } of readers) ours.write(header);
  await turn();
  expect(memory.taken).toBeLessThanOrEqual(48 * 1024 * 1024);
  expect(readers.filter(({ failures }) => failures.length === 1).length).toBe(150 - 12);
  for (const { theirs } of readers) theirs.destroy();
  await turn();
  expect(memory.taken).toBe(0);
});

test.each([
  ['worker', 'refused'],
  ['operator', 'waited for'],
] as const)('a long request of a %s is %s at its header', async (role, outcome) => {
  const [ours, theirs] = duplexPair();
  const clock = new ManualClock();
  serveCalls(theirs as unknown as TLSSocket, { role, name: 'x' }, '01', 3_600_000, {
    clock,
    handlerOf: (() => undefined) as unknown as HandlerOf,
    recheck: (caller) => caller,
    charge: () => 0,
    memory: callMemories(),
    onBug: () => undefined,
  });
  const output: Buffer[] = [];
  ours.on('data', (chunk: Buffer) => void output.push(chunk));
  const header = Buffer.alloc(6);
  header.writeUInt32BE(FRAME_LIMITS.small + 3);
  header.set([1, 1], 4);
  ours.write(header);
  await turn();
  await turn();
  expect(Buffer.concat(output).toString().includes('exceeds the limit')).toBe(outcome === 'refused');
  ours.destroy();
});

test('anonymous callers that stall in a message do not block other callers', async () => {
  const options = {
    clock: new ManualClock(),
    handlerOf: (() => () => Promise.resolve({ answered: true })) as unknown as HandlerOf,
    recheck: (caller: CallerIdentity) => caller,
    charge: () => 0,
    memory: callMemories(),
    onBug: () => undefined,
  };
  const unauthenticated = (): Duplex => {
    const [ours, theirs] = duplexPair();
    serveJoin(theirs as unknown as TLSSocket, options);
    return ours;
  };
  const header = encodeFrame(1, 'x'.repeat(FRAME_LIMITS.join)).subarray(0, 8);
  const stalled = Array.from({ length: ADMISSION.unauthenticated }, unauthenticated);
  for (const ours of stalled) ours.write(header);
  await turn();
  const [worker, theirs] = duplexPair();
  serveCalls(theirs as unknown as TLSSocket, { role: 'worker', name: 'w1' }, '01', 3_600_000, options);
  for (const [ours, call] of [[worker, 'member.membership'] as const, [unauthenticated(), 'roots'] as const]) {
    const output: Buffer[] = [];
    ours.on('data', (chunk: Buffer) => void output.push(chunk));
    ours.write(encodeRequest({ id: 1, call, params: {} }));
    await expect.poll(() => Buffer.concat(output).toString()).toContain('answered');
    ours.destroy();
  }
  for (const ours of stalled) ours.destroy();
});

/** Opens one operator's connections to an agent whose responses have `bytes` bytes or come from `respond`. */
function callers(
  count: number,
  bytes: number,
  respond: () => Promise<unknown> = () => Promise.resolve({ changed: 'x'.repeat(bytes) }),
) {
  const clock = new ManualClock();
  const memory = callMemories();
  return Array.from({ length: count }, () => {
    const [ours, theirs] = duplexPair();
    ours.on('error', () => undefined);
    serveCalls(theirs as unknown as TLSSocket, { role: 'operator', name: 'x' }, '01', 3_600_000, {
      clock,
      handlerOf: (() => respond) as unknown as HandlerOf,
      recheck: (caller) => caller,
      charge: () => 0,
      memory,
      onBug: () => undefined,
    });
    return { ours, theirs };
  });
}
const labelCall = (id: number, value = '1'): Buffer =>
  encodeRequest({ id, call: 'nodes.label', params: { node: 'mg0', set: { a: value } } });

test('unread responses stay within the shared limit, and a caller that reads stays connected', async () => {
  const [reader, ...others] = callers(41, 1024 * 1024);
  let read = 0;
  reader!.ours.on('data', (chunk: Buffer) => void (read += chunk.length));
  for (let id = 1; id <= 2; id += 1) {
    for (const { ours } of [reader!, ...others]) ours.write(labelCall(id));
    await turn();
    await turn();
  }
  const unread = others.filter(({ theirs }) => !theirs.destroyed).map(({ theirs }) => theirs.writableLength);
  expect(unread.reduce((a, b) => a + b)).toBeLessThanOrEqual(49 * 1024 * 1024);
  expect(reader!.theirs.destroyed).toBe(false);
  expect(read).toBeGreaterThan(2 * 1024 * 1024);
  for (const { theirs } of others) theirs.destroy();
});

test('a connection’s pending requests are limited to the size of one large request', async () => {
  const [caller] = callers(1, 1, () => new Promise(() => undefined));
  const output: Buffer[] = [];
  caller!.ours.on('data', (chunk: Buffer) => void output.push(chunk));
  for (let id = 1; id <= 6; id += 1) caller!.ours.write(labelCall(id, 'x'.repeat(1024 * 1024)));
  await expect.poll(() => Buffer.concat(output).toString().split('Too many large concurrent calls').length - 1).toBe(3);
  caller!.theirs.destroy();
});

test('disconnects a manager that floods pings and reads no responses', async () => {
  const [ours, theirs] = duplexPair();
  const links = new PeerLinks({
    self: 'a',
    group: 'g',
    dial: () => new Promise<Duplex>(() => undefined),
    onMessages: () => undefined,
    random: () => 0,
  });
  links.accept(theirs, 'b');
  ours.on('error', () => undefined);
  ours.write(encodeFrame(HELLO_FRAME, JSON.stringify({ group: 'g', from: 'b', to: 'a' })));
  const pings = Buffer.concat(Array.from({ length: 10_000 }, () => encodeFrame(PING_FRAME, '')));
  for (let i = 0; i < 100 && !theirs.destroyed; i += 1) {
    ours.write(pings);
    await turn();
  }
  expect(theirs.destroyed).toBe(true);
  expect(theirs.writableLength).toBeLessThan(1024 * 1024);
  links.close();
});

test('rate-limits joins per address and calls per worker', () => {
  const joins = new RateLimiters(JOIN_RATE);
  for (let i = 0; i < 100_000; i += 1) joins.of(blockOf(`2001:db8::${(i % 9_999).toString(16)}`), 0).take(0);
  expect(joins.of(blockOf('2001:db8::1'), 0).take(0)).toBeGreaterThan(0);
  expect(joins.of(blockOf('::ffff:203.0.113.7'), 0).take(0)).toBe(0);
  const workers = new RateLimiters(CALLER_RATE);
  for (let i = 0; i < CALLER_RATE.burst + 250; i += 1) workers.of('w1', 0).charge(0);
  expect(workers.of('w1', 0).charge(0)).toBeGreaterThan(10_000);
  expect(workers.of('w2', 0).charge(0)).toBe(0);
  expect(workers.of('w1', 11_000).charge(11_000)).toBe(0);
});
