/** Tests against an API that accepts requests and never responds. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { DigitalOceanApi } from '../../../drivers/digitalocean/api.ts';
import { DigitalOceanOptions } from '../../../drivers/digitalocean/options.ts';

test('an aborted list does not wait for the response', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v2/`;
  const api = await DigitalOceanApi.open(v.parse(DigitalOceanOptions, { token: 'right', api_url: url }));
  const stop = new AbortController();
  const list = api.keys(stop.signal);
  const [socket] = (await once(server, 'connection')) as [Socket];
  stop.abort();
  await expect(list).rejects.toMatchObject({ code: 'interrupted' });
  socket.destroy();
  server.close();
});
