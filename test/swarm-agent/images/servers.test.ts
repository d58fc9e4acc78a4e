/** The image store of running agents: who may use it, its copies, and the registry that engines pull from. */
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { factsOf } from '../../../src/certs/identity.ts';
import { BlobStore } from '../../../src/swarm-agent/images/blob-store.ts';
import { blobFetcher } from '../../../src/swarm-agent/images/fetch-blob.ts';
import { localRegistry } from '../../../src/swarm-agent/images/servers.ts';
import { IMAGE_LIMITS, IMAGE_PROTOCOL, MANIFEST_TYPE } from '../../../src/swarm-agent/protocol/images.ts';
import type { ManagerAddress } from '../../../src/schemas/shapes.ts';
import type { AgentEndpoint } from '../../../src/swarm/client/agent-client.ts';
import { openAgentPort } from '../../../src/swarm/client/engine-call.ts';
import { updateCatalog } from '../../../src/swarm/images/catalog.ts';
import { ImageStore } from '../../../src/swarm/images/store-client.ts';
import type { RecordClient } from '../../../src/swarm/records/cluster-record.ts';
import { Harness, type TestMachine, until } from '../node/harness.ts';
import { blob } from './blob.ts';

type Identity = { key: string; cert: string };

const harness = new Harness();
const { signal } = new AbortController();
const operator = harness.credentials('operator', 'test');
const [config, layer, other] = [blob('{}'), blob('layer'), blob('other')];
const manifest = blob(JSON.stringify({ config, layers: [layer] }));
const servers: Server[] = [];
let managers: TestMachine[];
let first: TestMachine;
let worker: TestMachine;

const identityOf = ({ files: { paths } }: TestMachine): Identity => ({
  key: readFileSync(paths.key, 'utf8'),
  cert: readFileSync(paths.cert, 'utf8'),
});

function connect(endpoint: AgentEndpoint, identity: Identity) {
  const credentials = { ...identity, clusterId: harness.clusterId, roots: [harness.ca.certificate] };
  const caller = { credentials, signal, identify: factsOf, isRevoked: () => false };
  return openAgentPort(endpoint, caller, signal, IMAGE_PROTOCOL);
}

const storeOn = ({ endpoint }: Pick<TestMachine, 'endpoint'>, identity: Identity = operator) =>
  new ImageStore({ connect: () => connect(endpoint, identity) }, endpoint.machine, signal);

async function listen(server: Server): Promise<string> {
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

beforeAll(async () => {
  const cluster = await harness.cluster(3, 1);
  [managers, first, worker] = [cluster.managers, cluster.managers[0]!, cluster.workers[0]!];
  for (const { digest, size, stream } of [config, layer, manifest]) await storeOn(first).upload(digest, size, stream());
});
afterAll(async () => {
  for (const server of servers) server.close();
  await harness.close();
});

test.each([
  ['with a wrong digest', layer.size, { code: 'failed', message: expect.stringContaining('does not match') }],
  ['above the size limit', IMAGE_LIMITS.blobBytes + 1, { code: 'disk', machine: 'mg0' }],
])('an upload %s is refused', async (_what, size, error) => {
  await expect(storeOn(first).upload(other.digest, size, layer.stream())).rejects.toMatchObject(error);
  expect(await storeOn(first).has(other.digest)).toBe(false);
});

test.each([
  ['worker', () => worker],
  ['manager', () => managers[1]!],
])('a %s can read, but not upload or prune', async (_role, node) => {
  const store = storeOn(first, identityOf(node()));
  expect(String(await store.download(layer.digest, 100))).toBe('layer');
  await expect(store.upload(other.digest, other.size, other.stream())).rejects.toThrow('requires an operator');
  await expect(store.status('prune')).rejects.toThrow('requires an operator');
});

test.each<[string, () => Identity]>([
  ['a reader', () => harness.credentials('reader', 'viewer')],
  ['a machine that has not joined', () => harness.credentials('machine', 'spare')],
  ['a worker that is not a member', () => harness.credentials('worker', 'a'.repeat(25))],
])('%s can neither read nor upload', async (_who, identity) => {
  const store = storeOn(first, identity());
  await expect(store.download(layer.digest, 100)).rejects.toMatchObject({ code: 'unreachable' });
  await expect(store.upload(other.digest, other.size, other.stream())).rejects.toMatchObject({ code: 'unreachable' });
  expect(await storeOn(first).has(other.digest)).toBe(false);
});

describe("a worker's registry", () => {
  let url: string;
  beforeAll(async () => {
    // The first manager cannot be reached, and the second one does not have the image.
    const order = [null, managers[1]!, first];
    const fetchBlob = blobFetcher({
      managers: () => order.map((_, i) => ({ id: String(i) }) as ManagerAddress),
      dial: ({ id }) => {
        const manager = order[Number(id)];
        return manager ? connect(manager.endpoint, identityOf(worker)) : Promise.reject(new Error('down'));
      },
      random: () => 0,
      monotonic: () => 0,
    });
    url = `http://${await listen(createServer(localRegistry(new BlobStore(worker.files.paths.images), fetchBlob)))}/v2`;
  });

  test.each<[string, string, RequestInit, number, string]>([
    ['serves a layer', `blobs/${layer.digest}`, {}, 200, '^layer$'],
    ['resumes a download', `blobs/${layer.digest}`, { headers: { range: 'bytes=2-' } }, 206, '^yer$'],
    ['reports an unknown blob', `blobs/${other.digest}`, {}, 404, 'BLOB_UNKNOWN'],
    ['has no tags', 'manifests/latest', {}, 404, 'by digest'],
    ['is read-only', 'blobs/uploads/', { method: 'POST' }, 403, 'belt image push'],
  ])('%s', async (_what, path, request, status, body) => {
    const response = await fetch(`${url}/web/${path}`, request);
    expect([response.status, await response.text()]).toEqual([status, expect.stringMatching(body)]);
  });

  test('describes a manifest', async () => {
    const { headers } = await fetch(`${url}/web/manifests/${manifest.digest}`, { method: 'HEAD' });
    expect(Object.fromEntries(headers)).toMatchObject({
      'content-type': MANIFEST_TYPE,
      'content-length': String(manifest.size),
      'docker-content-digest': manifest.digest,
    });
  });
});

test('the other managers copy a listed image without the operator, and serve it after its first holder is lost', async () => {
  const cluster = (method, params) => harness.client.cluster([first.endpoint], method, params);
  const { digest } = manifest;
  await updateCatalog({ cluster } as RecordClient, () => [
    { name: 'web', id: config.digest, digest, bytes: 7, pushedAt: 0 },
  ]);
  const hasLayer = ({ files }: TestMachine) => existsSync(join(files.paths.images, layer.digest.slice(7)));
  await until(() => managers.every(hasLayer), 'all managers have the layer');
  await harness.stop(first);
  for (const manager of managers.slice(1)) expect((await storeOn(manager).status()).complete).toEqual([digest]);
  expect(hasLayer(worker)).toBe(false);
});
