import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSocketServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { STACK_LABEL } from '../../../src/planning/docker/objects.ts';
import { askEngine } from '../../../src/swarm-agent/engine/call.ts';
import { serveToken } from '../../../src/swarm-agent/engine/token-gateway.ts';

const service = (ID, stack) => ({ ID, Spec: { Name: ID, Labels: { [STACK_LABEL]: stack } } });
const task = (ServiceID, stack) => ({
  ServiceID,
  Status: { State: 'running' },
  Spec: { ContainerSpec: { Labels: { [STACK_LABEL]: stack } } },
});

test("a token sees the tasks of its stack's removed services, and none of another stack", async () => {
  using folder = mkdtempDisposableSync(path.join(tmpdir(), 'belt-gateway-'));
  const socketPath = path.join(folder.path, 'engine');
  const gatewayPath = path.join(folder.path, 'gateway');

  const services = [service('web', 'shop'), service('other', 'blog')];
  const tasks = [
    task('web', 'shop'),
    task('other', 'shop'),
    task('removed', 'shop'),
    task('removed-other', 'blog'),
    { ...task('attachment', ''), Spec: {} },
  ];
  await using engine = createServer(({ url }, response) =>
    response
      .writeHead(200, { 'content-type': 'application/json', connection: 'close' })
      .end(JSON.stringify(url.includes('/tasks') ? tasks : services)),
  );
  const options = { socketPath, grant: { stacks: ['shop'], allow: [] }, denied: () => {} };
  await using gateway = createSocketServer((socket) => serveToken(socket, options));
  await Promise.all([once(engine.listen(socketPath), 'listening'), once(gateway.listen(gatewayPath), 'listening')]);

  const seen = await askEngine(gatewayPath, { method: 'GET', path: '/tasks' }, AbortSignal.timeout(30_000));
  expect(seen.map(({ ServiceID }) => ServiceID)).toEqual(['web', 'removed']);
});
