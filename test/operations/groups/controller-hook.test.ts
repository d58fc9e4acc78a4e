import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';

import { ControllerHook } from '../../../src/operations/control-loop/controller-hook.ts';

test('delivers missed events once after the hook recovers', async () => {
  const received: string[] = [];
  const output: string[] = [];
  let status = 503;
  const server = createServer((request, reply) => {
    void text(request).then((body) => {
      if (status === 200) received.push((JSON.parse(body) as { group: string }).group);
      reply.writeHead(status).end();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const hook = new ControllerHook(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
  const ws = { ports: { env: {} }, tell: (_code: string, message: string) => void output.push(message) };
  const pause = (group: string) => hook.notify(ws, { event: 'paused', cluster: 'shop', group, why: 'unhealthy' });
  await pause('web');
  await pause('db');
  await hook.retry();
  status = 200;
  await pause('cache');
  await hook.retry();
  await hook.retry();
  expect(received).toEqual(['cache', 'db', 'web']);
  expect(output).toEqual(['Failed to call the hook: HTTP status 503', expect.any(String)]);
});
