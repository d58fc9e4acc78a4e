import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { keepManagerState } from '../../../src/swarm-agent/engine/local.ts';

const LOG = 'swarm/raft/wal-v3-encrypted/0.wal';

function engineWith(...files) {
  const dataRoot = mkdtempSync(path.join(tmpdir(), 'belt-keep-state-'));
  onTestFinished(() => rmSync(dataRoot, { recursive: true }));
  for (const file of files) {
    mkdirSync(path.dirname(path.join(dataRoot, file)), { recursive: true });
    writeFileSync(path.join(dataRoot, file), file);
  }
  return {
    keep: () => keepManagerState({ dataRoot }, path.join(dataRoot, 'backup')),
    kept: () => globSync('backup/**/*.*', { cwd: dataRoot }).map((file) => path.basename(file)),
  };
}

test("copies a manager's log once, however often the engine tries to leave", async () => {
  const engine = engineWith(LOG, `${LOG}.tmp`);
  await engine.keep();
  await engine.keep();
  expect(engine.kept()).toEqual(['0.wal']);
});

test("copies none of a worker's keys", async () => {
  const engine = engineWith('swarm/certificates/swarm-node.key');
  await engine.keep();
  expect(engine.kept()).toEqual([]);
});

test('fails if the copy cannot be written', async () => {
  await expect(engineWith(LOG, 'backup').keep()).rejects.toMatchObject({ code: 'engine' });
});
