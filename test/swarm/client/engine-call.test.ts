/** Calls of the Engine API over real TLS. */
import { createServer } from 'node:https';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';

import { callEngine, ENGINE_STOPPED } from '../../../src/swarm/client/engine-call.ts';
import { updateService } from '../../../src/swarm/services/service-update.ts';
import { selfSigned } from '../../fakes/self-signed.ts';

const SPEC =
  '{"Name":"web","Labels":{"n":"9223372036854775807"},"Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Image":"web","Ulimits":[{"Soft":-9223372036854775808,"Hard":9223372036854775807}],"Ratio":0.12345678901234568}}}';
const { key, cert } = selfSigned();
let onRequest;
const server = createServer({ key, cert }, (request, response) => onRequest(request, response));
beforeAll(() => new Promise((resolve) => server.listen(0, '127.0.0.1', resolve)));
afterAll(() => server.close());

const engine = (request) =>
  callEngine({ machine: 'localhost', address: `127.0.0.1:${server.address().port}` }, request, {
    credentials: { key, cert, roots: [cert], clusterId: 'c' },
    identify: () => ({ cluster: 'c', role: 'manager', name: 'n', serial: '1' }),
    signal: new AbortController().signal,
  });

test('an answer may take longer than the limit for connecting', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  onRequest = (_request, response) => {
    vi.advanceTimersByTime(5_500);
    response.end('[1]');
  };
  expect(await engine({ method: 'GET', path: '/tasks' })).toEqual([1]);
});

test('a service update sends 64-bit numbers back unchanged', async () => {
  const received = vi.fn();
  onRequest = async (request, response) => {
    if (request.method === 'POST') received(request.url, Buffer.concat(await request.toArray()).toString());
    response.end(`{"Version":{"Index":7},"Spec":${SPEC}}`);
  };
  await updateService({ engine }, 'web', (spec) => spec);
  expect(received.mock.calls).toEqual([['/services/web/update?version=7', SPEC]]);
});

test.each([
  ['connect ENOENT /var/run/docker.sock', ENGINE_STOPPED],
  ['connect ECONNREFUSED /var/run/docker.sock', ENGINE_STOPPED],
  ['connect EMFILE /var/run/docker.sock', undefined],
])('detects from %s whether Docker is stopped', async (cause, reason) => {
  const message = `Docker Engine is not responding on this machine: ${cause}`;
  onRequest = (_request, response) => response.writeHead(503).end(JSON.stringify({ message }));
  const error = await engine({ method: 'GET', path: '/tasks' }).catch((thrown) => thrown);
  expect([error.code, error.retryable, error.reason]).toEqual(['engine', true, reason]);
  if (reason === ENGINE_STOPPED) expect(error.hint.commands[0]).toEqual(['belt', 'recover']);
});
