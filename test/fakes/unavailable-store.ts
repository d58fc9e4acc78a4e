/** A proxy for an object store that returns 503 during a simulated outage and forwards requests otherwise. */
import { createServer, type IncomingMessage, request } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface UnavailableStore {
  readonly url: string;
  isDown: boolean;
  /** Is called when the store has answered, before the client gets the answer. */
  onAnswer?: ((method: string, path: string, answer: IncomingMessage) => unknown) | undefined;
  close(): void;
}

export async function startStoreProxy(url: string): Promise<UnavailableStore> {
  const server = createServer((incoming, response) => {
    if (store.isDown) {
      incoming.resume();
      return void response.writeHead(503).end('<Error><Code>SlowDown</Code></Error>');
    }
    const { method, headers } = incoming;
    const forwarded = request(`${url}${incoming.url}`, { method, headers }, async (upstream) => {
      await store.onAnswer?.(method ?? '', incoming.url ?? '', upstream);
      response.writeHead(upstream.statusCode ?? 502, upstream.headers);
      upstream.pipe(response);
    });
    forwarded.on('error', () => response.destroy());
    incoming.pipe(forwarded);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const store: UnavailableStore = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    isDown: false,
    close: () => void server.close(),
  };
  return store;
}
