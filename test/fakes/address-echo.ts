/** Stands in for the service that reports the operator's public address. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { onTestFinished } from 'vitest';

/** Returns the value of `BELT_ADDRESS_ECHO`. The server ends with the test. */
export async function startAddressEcho(address) {
  const server = createServer((_request, reply) => void reply.end(`${address}\n`)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${server.address().port}/`;
}
