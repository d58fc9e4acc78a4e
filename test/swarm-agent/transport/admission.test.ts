/** Handshake timeouts, tested with fake timers. */
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { Admission, ADMISSION } from '../../../src/swarm-agent/transport/admission.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('a queued caller may wait longer than the handshake timeout, but not forever', () => {
  const output: string[] = [];
  const admission = new Admission(ADMISSION, (address, { message }) => output.push(`${address}: ${message}`));
  const [idle, queued, slow] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'].map((remoteAddress) => {
    const socket = Object.assign(new PassThrough(), { remoteAddress, remotePort: 1 }) as unknown as Socket;
    admission.onConnection(socket);
    return socket;
  });
  admission.queue(queued!);
  admission.queue(slow!);
  vi.advanceTimersByTime(ADMISSION.handshakeMs);
  expect([idle, queued, slow].map((socket) => socket?.destroyed)).toEqual([true, false, false]);
  admission.begin(slow!);
  vi.advanceTimersByTime(ADMISSION.handshakeMs);
  expect([queued, slow].map((socket) => socket?.destroyed)).toEqual([false, true]);
  vi.advanceTimersByTime(ADMISSION.queueMs);
  expect(queued?.destroyed).toBe(true);
  expect(output).toEqual([
    '10.0.0.1: The TLS handshake timed out',
    '10.0.0.3: The TLS handshake timed out',
    '10.0.0.2: Timed out in the TLS handshake queue',
  ]);
});
