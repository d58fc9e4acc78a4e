/** Detects engines that cannot host machines from their system info. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { DockerOptions } from '../../../drivers/docker/options.ts';
import { validateHost } from '../../../drivers/docker/validate.ts';

test.each([
  ['a system engine', {}, []],
  [
    'a rootless engine',
    { SecurityOptions: ['name=seccomp,profile=builtin', 'name=rootless'] },
    [expect.stringContaining('Rootless Docker is not supported')],
  ],
  [
    'Docker Desktop',
    { OperatingSystem: 'Docker Desktop' },
    [expect.stringContaining('Docker Desktop is not supported')],
  ],
])('%s', async (_engine, info, problems) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-docker-'));
  const socket = path.join(folder, 'docker.sock');
  const engine = createServer((_request, response) => {
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify({ OSType: 'linux', OperatingSystem: 'Debian GNU/Linux 12', ...info }));
  }).listen(socket);
  await once(engine, 'listening');
  const options = v.parse(DockerOptions, { host: `unix://${socket}` });
  const found = await validateHost(options, {}, AbortSignal.timeout(180_000), 'linux');
  engine.close();
  engine.closeAllConnections();
  rmSync(folder, { recursive: true });
  expect(found.map(({ message }) => message)).toEqual(problems);
});
