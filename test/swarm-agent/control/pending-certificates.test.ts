import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';

import { afterEach, beforeEach, expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { PendingCertificates } from '../../../src/swarm-agent/control/pending-certificates.ts';
import { ManualClock } from '../../clock.ts';

let folder: string;
beforeEach(() => void (folder = mkdtempSync(path.join(tmpdir(), 'belt-pending-'))));
afterEach(() => rmSync(folder, { recursive: true }));

test('records certificates concurrently, retries transient failures, and logs permanent ones', async () => {
  const clock = new ManualClock();
  const pending = new PendingCertificates(path.join(folder, 'pending'));
  const abortController = new AbortController();
  const lines: string[] = [];
  const written: string[] = [];
  let [inFlight, peak, tries] = [0, 0, 0];
  const write = async (pem: string): Promise<void> => {
    peak = Math.max(peak, (inFlight += 1));
    await turn();
    inFlight -= 1;
    if (pem === '7' && (tries += 1) === 1) throw new BeltError('no_quorum', 'not now', { retryable: true });
    if (pem === '8') throw new BeltError('certificate', 'of another cluster');
    written.push(pem);
  };
  const done = pending.writeDown(write, {
    clock,
    log: (line) => void lines.push(line),
    signal: abortController.signal,
  });
  for (let i = 0; i < 100; i += 1) pending.add(`${i}`);
  for (let i = 0; i < 20; i += 1) {
    await turn();
    clock.step();
  }
  expect([written.length, new Set(written).size, pending.count]).toEqual([99, 99, 0]);
  expect(lines).toEqual(['failed to record a certificate: of another cluster']);
  expect(peak).toBeGreaterThan(10);
  abortController.abort();
  await done;
});
