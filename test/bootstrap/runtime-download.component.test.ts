/** Machines that download their runtime, and prepare themselves at boot, in a real `sh` against servers on loopback. */
import { execFileSync, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';

import { preparationScript } from '../../src/bootstrap/preparation.ts';
import { summary, Workbench } from './workbench.ts';

const NO_ENGINE = { kind: 'none', version: '', installUrl: '' };

let bench;
let archive;
let packed;
let runtime;

beforeEach(() => {
  bench = new Workbench();
  archive = bench.archive(50_000);

  mkdirSync(path.join(bench.folder, 'package/bin'), { recursive: true });
  writeFileSync(path.join(bench.folder, 'package/bin/node'), gunzipSync(readFileSync(archive.path)));
  packed = execFileSync('tar', ['-cz', 'package'], { cwd: bench.folder });
  const { sha256, size } = archive;
  runtime = { path: 'node/-/node-1.tgz', packageSha512: hash('sha512', packed), sha256, size };
});
afterEach(() => bench[Symbol.asyncDispose]());

async function serve(respond = (response) => response.end(packed), tls = null) {
  const requests = [];
  const handle = (request, response) => {
    requests.push(request.url);
    respond(response);
  };
  const server = tls === null ? createServer(handle) : createTlsServer(tls, handle);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { url: `http${tls === null ? '' : 's'}://127.0.0.1:${server.address().port}/`, requests };
}

function selfSigned() {
  const args = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=registry -keyout key -out cert';
  execFileSync('openssl', args.split(' '), { cwd: bench.folder, stdio: 'ignore' });
  return { key: readFileSync(`${bench.folder}/key`), cert: readFileSync(`${bench.folder}/cert`) };
}

async function bootstrap(registry, more = {}) {
  const [outcome] = await bench.bootstrap([bench.machine('a1')], {
    linked: () => false,
    archiveOf: async () => archive,
    downloadOf: async () => ({ runtime, registry }),
    ...more,
  });
  return outcome;
}

// Without curl and wget, a machine uses apt's helper.
describe.each(['curl', 'wget', 'none'])('with %s', (tool) => {
  beforeEach(() => {
    bench.onlyTool = tool;
  });

  test('downloads the runtime from a registry with a private CA, and keeps only the program', async () => {
    const { url, requests } = await serve(undefined, selfSigned());

    expect(summary(await bootstrap(url))).toMatch(/^runtime agent/);
    expect([requests, bench.uploadedTo.size]).toEqual([['/node/-/node-1.tgz'], 0]);
    expect(readdirSync(bench.at('a1', 'opt/belt')).sort()).toEqual(['belt-agent.mjs', 'node', 'node.sha256']);
  });

  test('downloads through machine_proxy', async () => {
    const proxy = await serve();
    const engineOf = () => ({ ...NO_ENGINE, proxy: proxy.url });

    expect(summary(await bootstrap('http://registry.invalid/', { engineOf }))).toMatch(/^runtime agent/);
    expect([proxy.requests, bench.uploadedTo.size]).toEqual([['http://registry.invalid/node/-/node-1.tgz'], 0]);
  });

  test('gets the runtime from belt within seconds if the registry hangs', async () => {
    const { url } = await serve(() => undefined);

    expect(summary(await bootstrap(url, { signal: AbortSignal.timeout(60_000) }))).toMatch(/^runtime agent/);
    expect(bench.uploadedTo.size).toBe(1);
  });
});

test.each([
  ['sends another file', (response) => response.end(Buffer.concat([packed, Buffer.alloc(1)]))],
  ['requires a login', (response) => response.writeHead(401).end()],
  ['stalls halfway', (response) => response.writeHead(200).write(packed.subarray(0, 100))],
])('gets the runtime from belt if the registry %s', async (_, respond) => {
  const { url } = await serve(respond);

  expect(summary(await bootstrap(url))).toMatch(/^runtime agent/);
  expect(bench.uploadedTo.size).toBe(1);
  expect(readdirSync(bench.at('a1', 'opt/belt')).sort()).toEqual(['belt-agent.mjs', 'node', 'node.sha256']);
});

describe('the preparation at boot', () => {
  const state = (name = '') => bench.at('a1', `run/belt-preparation/${name}`);

  beforeEach(() => {
    mkdirSync(state(), { recursive: true });
    // The kernel's step would otherwise change this computer.
    mkdirSync(bench.at('a1', 'etc/sysctl.d'), { recursive: true });
    writeFileSync(bench.at('a1', 'etc/sysctl.d/60-belt.conf'), '');
  });

  function prepare(registry) {
    const script = preparationScript({ engine: NO_ENGINE, registry, runtimeOf: () => runtime });
    const env = { PATH: process.env.PATH, BELT_ROOT: bench.root('a1') };
    return once(spawn('sh', ['-c', script], { env, stdio: 'ignore' }), 'exit');
  }

  test('a bootstrap waits for cloud-init and for the preparation, and does only the rest', async () => {
    const awaited = Promise.withResolvers();
    const { url, requests } = await serve((response) => awaited.promise.then(() => response.end(packed)));
    const report = ({ note }) => {
      if (note === 'a1: waiting for cloud-init') prepare(url);
      if (note === 'a1: waiting for the preparation at boot') awaited.resolve();
    };

    const outcome = await bootstrap(url, { report });
    expect(summary(outcome)).toBe('agent configuration service certificate');
    expect([requests.length, outcome.value.preparationError]).toEqual([1, undefined]);
  });

  test('a machine without access to the registry reports no error, and gets the runtime from belt', async () => {
    const { url } = await serve((response) => response.writeHead(404).end());
    await prepare(url);

    const outcome = await bootstrap(url);
    expect([outcome.value.preparationError, bench.uploadedTo.size]).toEqual([undefined, 1]);
  });

  test('a cancelled preparation changes nothing', async () => {
    const { url, requests } = await serve();
    symlinkSync('cancelled', state('owner'));
    await prepare(url);

    expect([requests, bench.has('a1', 'opt')]).toEqual([[], false]);
    expect((await bootstrap(url)).value.preparationError).toContain('cloud-init did not finish');
  });

  test('the first bootstrap reports its error and its notes, and does what is missing', async () => {
    const { url } = await serve();
    writeFileSync(state('steps.log'), 'belt: note a limit is fixed\nbelt: begin engine\nbelt: failed engine 100\n');
    writeFileSync(state('errors.log'), 'E: Unable to locate package docker.io\n');
    writeFileSync(state('ended'), '');

    const first = await bootstrap(url);
    expect(summary(first)).toMatch(/^runtime agent/);
    expect(first.value).toMatchObject({
      preparationError: 'engine: E: Unable to locate package docker.io (exit 100)',
      notes: ['a limit is fixed'],
    });
    expect((await bootstrap(url, { dryRun: true })).value.preparationError).toBeUndefined();
  });

  test('a killed preparation is not awaited, and a failing bootstrap names it too', async () => {
    const { url } = await serve();
    const ended = spawn('true');
    await once(ended, 'exit');
    symlinkSync(String(ended.pid), state('owner'));
    writeFileSync(state('steps.log'), 'belt: begin engine: waiting for the package manager\n');
    runtime.size += 1;

    expect(summary(await bootstrap(url))).toMatch(/incomplete\n.*preparation at boot.*engine: it was killed/);
  });
});
