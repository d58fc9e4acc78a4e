/** Runs a belt command under `lock-step.cjs`, and returns its connections and the requests of each round trip. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect } from 'vitest';

const PRELOAD = path.join(import.meta.dirname, 'lock-step.cjs');

/** `run` starts the command with the additional variables, and throws if it fails. */
export async function countRoundTrips(run, { NODE_OPTIONS = '' } = {}) {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-round-trips-'));
  const file = path.join(folder, 'trace.json');
  try {
    await run({ ROUND_TRIPS_FILE: file, NODE_OPTIONS: `${NODE_OPTIONS} --require ${JSON.stringify(PRELOAD)}` });
    return JSON.parse(readFileSync(file, 'utf8'));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** The message of a failure lists each round trip, so that the new one can be found. */
export function expectAtMost({ rounds, connections }, limits) {
  const trace = rounds.map((requests, at) => `${at + 1}: ${requests.join(' | ')}`).join('\n');
  expect(rounds.length, `Round trips:\n${trace}\n`).toBeLessThanOrEqual(limits.rounds);
  expect(connections.length, `Connections:\n${trace}\n`).toBeLessThanOrEqual(limits.connections);
  // A connection, its handshake and one request. Fewer would mean that the preload has seen nothing.
  expect(rounds.length).toBeGreaterThanOrEqual(3);
}
