import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { segmentName } from '../../../src/swarm-agent/log/segment.ts';
import { Harness } from './harness.ts';

let harness: Harness;
beforeEach(() => {
  harness = new Harness();
});
afterEach(() => harness.close());

test('a manager reports a corrupt log with the command that replaces it', async () => {
  const {
    managers: [mg0],
  } = await harness.cluster(1);
  await harness.stop(mg0!);
  const file = join(mg0!.files.paths.raft, 'log', segmentName(1));
  const bytes = readFileSync(file);
  bytes.writeUInt8(bytes.readUInt8(200) ^ 0xff, 200);
  writeFileSync(file, bytes);
  const { trouble } = await harness.start(mg0!);
  expect(trouble).toMatch(/is corrupt at byte .*belt swarm replace mg0 mg0$/);
});
