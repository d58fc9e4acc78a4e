import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';

import { expect, test } from 'vitest';

import { SharedPort } from '../../../src/swarm-agent/transport/shared-port.ts';

const HOST = '127.0.0.1';

test('a second agent cannot open the port until the first closes it', async () => {
  const first = await SharedPort.open({ host: HOST, port: 0 }, () => createServer());
  await first.expectMany();
  const again = { host: HOST, port: first.number };
  await expect(SharedPort.open(again, () => createServer())).rejects.toMatchObject({ code: 'EADDRINUSE' });
  await first.close();
  const second = await SharedPort.open(again, () => createServer());
  expect(second.number).toBe(first.number);
  await second.close();
});

test('accepts all connections and spreads them over the sockets', async () => {
  const accepted = new Map<Server, number>();
  const port = await SharedPort.open({ host: HOST, port: 0 }, () => {
    const server = createServer((socket) => {
      accepted.set(server, (accepted.get(server) ?? 0) + 1);
      socket.end('x').resume();
    });
    return server;
  });
  await port.expectMany();
  const calls = Array.from({ length: 100 }, async () => {
    const socket = connect(port.number, HOST);
    await once(socket, 'data');
    await once(socket.end(), 'close');
  });
  await Promise.all(calls);
  expect([...accepted.values()].reduce((sum, count) => sum + count, 0)).toBe(100);
  expect(accepted.size).toBeGreaterThan(4);
  await port.close();
});
