import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { QuorumWatch } from '../../../src/operations/notify/quorum-watch.ts';

vi.mock('../../../src/operations/notify/channel.ts', () => ({ openChannel: ({ channel }) => channel }));

test('lost quorum is notified and resolved once, although the controller restarts', async () => {
  const folder = mkdtempSync(`${tmpdir()}/belt-quorum-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  let now = 0;
  const send = vi.fn(async () => null);
  const ws = { ports: { now: () => now, env: { XDG_CACHE_HOME: `${folder}/cache` } }, channel: { settleMs: 1, send } };
  const lost = new BeltError('no_quorum', 'No quorum');
  for (const failure of [lost, lost, null, null]) {
    const watch = new QuorumWatch(ws);
    for (const end = now + 3; now < end; now += 1) await watch.observe(failure);
  }
  expect(send.mock.calls.map(([{ event }]) => event)).toEqual(['problem', 'resolved']);
});
