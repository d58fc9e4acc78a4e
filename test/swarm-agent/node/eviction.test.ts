/** Real agents beside a stand-in for the metadata service on loopback. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';

import { metadataOrigin } from '../../../src/planning/nodes/spot.ts';
import { withoutPins } from '../../../src/planning/volumes/pin-label.ts';
import { Harness } from './harness.ts';
import { instanceKey } from '../../../src/files/instance-key.ts';

const WAIT = { timeout: 60_000, interval: 100 };

function answer({ method, url, headers }, isEvicted) {
  if (url === '/latest/api/token') return method === 'PUT' ? [200, 'token'] : [405];
  if (url === '/latest/meta-data/spot/instance-action') {
    if (headers['x-aws-ec2-metadata-token'] !== 'token') return [401];
    return isEvicted ? [200, '{"action":"terminate","time":"2026-01-01T00:00:00Z"}'] : [404];
  }
  if (headers.metadata !== 'true') return [400];
  if (url.startsWith('/metadata/instance/compute/name?')) return [200, 'set_1'];
  const Events = [
    { EventType: 'Preempt', Resources: ['set_10'] },
    { EventType: isEvicted ? 'Preempt' : 'Freeze', Resources: ['set_1'] },
  ];
  return [200, JSON.stringify({ Events })];
}

test('only its own notice drains a spot node, also if it arrives without a leader', { timeout: 180_000 }, async () => {
  let isEvicted = false;
  const requests = [];
  const server = createServer((request, reply) => {
    requests.push(request.url);
    const [status, body] = answer(request, isEvicted);
    reply.writeHead(status).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const harness = new Harness();
  onTestFinished(() => harness.close().finally(() => server.close()));
  const { managers, workers } = await harness.cluster(1, 2);
  const spot = { metadata: `http://127.0.0.1:${server.address().port}` };
  for (const [at, driver] of ['ec2', 'azure'].entries()) {
    const { config } = workers[at].files.paths;
    writeFileSync(config, JSON.stringify({ ...JSON.parse(readFileSync(config, 'utf8')), driver, spot }));
    workers[at].agent.identity.reload();
    await workers[at].agent.takeRole();
  }
  const nodes = async () =>
    (await harness.client.cluster([managers[0].endpoint], 'cluster.nodes', {})).nodes.map((one) => [
      one.availability,
      one.labels,
    ]);
  await expect.poll(() => requests.filter((url) => url.includes('compute/name')).length, WAIT).toBeGreaterThan(1);
  const active = ['active', { 'belt.spot': 'true' }];
  await expect.poll(nodes, WAIT).toEqual([['active', {}], active, active]);
  await harness.stop(managers[0]);
  isEvicted = true;
  await expect.poll(() => workers.every(({ lines }) => lines.join().includes('eviction notice')), WAIT).toBe(true);
  await harness.start(managers[0]);
  const drained = ['drain', { 'belt.spot': 'true', 'belt.evicted': expect.stringMatching(/^\d{4}-.*Z$/) }];
  await expect.poll(nodes, WAIT).toEqual([['active', {}], drained, drained]);
  expect(withoutPins((await nodes())[1][1])).toEqual({});
});

test('machines of an emulated cloud ask no metadata service', () => {
  for (const endpoint of ['http://127.0.0.1:5000', 'https://localhost', 'https://198.51.100.1:8443/', 'http://[::1]:1'])
    expect(metadataOrigin({ endpoint: { value: endpoint } })).toBe(null);
  for (const endpoint of [undefined, 'https://management.usgovcloudapi.net'])
    expect(metadataOrigin({ endpoint: { value: endpoint } })).not.toBe(null);
});

test("the same client reads the key of an instance's role", async () => {
  const items = {
    '/latest/api/token': 'token',
    '/latest/meta-data/iam/security-credentials/': 'backups\n',
    '/latest/meta-data/iam/security-credentials/backups': '{"AccessKeyId":"a","SecretAccessKey":"b","Token":"c"}',
  };
  const server = createServer(({ url }, reply) => reply.writeHead(url in items ? 200 : 404).end(items[url]));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close());
  const read = () => instanceKey(new AbortController().signal, `http://127.0.0.1:${server.address().port}`);
  expect(await read()).toEqual({ id: 'a', secret: 'b', token: 'c' });
  delete items['/latest/meta-data/iam/security-credentials/'];
  await expect(read()).rejects.toThrow('no role');
});
