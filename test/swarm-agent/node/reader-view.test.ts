import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';
import { expect, onTestFinished, test } from 'vitest';

import { ApiService } from '../../../src/planning/docker/objects.ts';
import { toService } from '../../../src/swarm/tasks/read-workload.ts';
import { listForReader, readNoteAsReader } from '../../../src/swarm-agent/node/reader-view.ts';

const SECRET = 'hunter2';
const cifs = { Options: { type: 'cifs', device: '//nas/share', o: `username=app,password=${SECRET}` } };
const ContainerSpec = {
  Image: 'postgres:17',
  Env: [`PASSWORD=${SECRET}`],
  Args: [SECRET],
  Labels: { note: SECRET },
  Mounts: [
    { Type: 'volume', Source: 'data', Target: '/data' },
    { Type: 'volume', Source: 'share', Target: '/share', VolumeOptions: { DriverConfig: cifs } },
    { Type: 'volume', Target: '/srv', VolumeOptions: { DriverConfig: { Options: { o: 'bind', device: '/srv/app' } } } },
  ],
};
const TaskTemplate = { ContainerSpec, LogDriver: { Options: { token: SECRET } }, Placement: { Constraints: ['a==b'] } };
const Labels = { 'belt.backup': 'false', 'traefik.http.middlewares.a.basicauth.users': SECRET };
const SERVICE = {
  ID: 's1',
  Spec: { Name: 'db', Labels, Mode: { Replicated: { Replicas: 2 } }, TaskTemplate },
  PreviousSpec: { TaskTemplate },
};
const LISTS = { '/services': [SERVICE], '/tasks': [{ ID: 't1', Spec: TaskTemplate, Status: { State: 'running' } }] };

async function listAsReader(route) {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-reader-'));
  const socket = path.join(folder, 'docker.sock');
  const server = createServer(({ url }, response) => {
    const list = LISTS[url.replace(/^\/v[\d.]+/, '')];
    response.writeHead(200, { 'content-type': 'application/json', connection: 'close' }).end(JSON.stringify(list));
  });
  await new Promise((resolve) => server.listen(socket, resolve));
  onTestFinished(() => {
    server.close();
    rmSync(folder, { recursive: true, force: true });
  });
  return String(await listForReader({ to: 'engine', method: 'GET', path: route })(socket, AbortSignal.timeout(10_000)));
}

test('a reader sees where a service runs and what it stores, and none of its secrets', async () => {
  const services = await listAsReader('/services');
  expect(services + (await listAsReader('/tasks'))).not.toContain(SECRET);

  const planned = (service) => ({ ...toService(v.parse(ApiService, service)), labels: null });
  expect(planned(JSON.parse(services)[0])).toEqual(planned(SERVICE));
});

test.for([
  ['engine', 'GET', '/services/s1'],
  ['engine', 'GET', '/services?status=true'],
  ['engine', 'GET', '/configs'],
  ['engine', 'POST', '/services'],
  ['images', 'GET', '/nodes'],
])('a reader may not send %s %s %s', ([to, method, route]) => {
  expect(() => listForReader({ to, method, path: route })).toThrow('not allowed');
});

test.for([
  ['logs', { version: 1, isEnabled: true, key: SECRET }],
  ['proxy-keys', { version: 1, account: SECRET, own: { chain: 'public', key: SECRET } }],
  ['groups', { groups: { a: { setup: [{ run: SECRET }] } }, earlier: { a: { files: { '/a': { content: SECRET } } } } }],
])('a reader gets the record %s without its secrets', async ([name, record]) => {
  const { text } = await readNoteAsReader(name, async () => ({ text: JSON.stringify(record), revision: 1 }));
  expect(Object.keys(JSON.parse(text))).toEqual(expect.arrayContaining(Object.keys(record)));
  expect(text).not.toContain(SECRET);
});

test("a reader sees an invitation without its token's hash", async () => {
  const stored = { version: 1, invitations: [{ id: 'a1', hash: SECRET, uses: 2 }] };
  const { text } = await readNoteAsReader('invitations', async () => ({ text: JSON.stringify(stored), revision: 1 }));
  expect(JSON.parse(text)).toEqual({ version: 1, invitations: [{ id: 'a1', hash: '', uses: 2 }] });
});
