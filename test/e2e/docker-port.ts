/** The tests of port 2376, where an agent serves the Docker API to the plain client. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { connect } from 'node:tls';
import { beforeAll, expect, onTestFinished, test } from 'vitest';

import { createAuthority, loadAuthority, signKey } from '../../src/certs/authority.ts';
import { newKey } from '../../src/certs/csr.ts';
import { sh, until } from './stage.ts';

function issue(authority, role) {
  const { pem, publicKey } = newKey();
  const subject = { cluster: authority.cluster, role, name: 'somebody' };
  return { key: pem, cert: signKey(authority, publicKey, subject, { nowMs: Date.now() }).certificate };
}

/** `context` is a folder of the session with the build context of a BusyBox image. */
export function dockerPortTests(session, machine, context) {
  const env = {
    PATH: process.env['PATH'],
    HOME: session.folder,
    DOCKER_API_VERSION: '1.41',
    DOCKER_BUILDKIT: '0',
    TERM: 'xterm',
  };
  const clusterFile = (name) => path.join(session.folder, '.belt', session.cluster, name);
  const read = (name) => readFileSync(clusterFile(name), 'utf8');
  const operator = () => ({ key: read('operator.key'), cert: read('operator.crt') });
  const member = (role) => () => issue(loadAuthority(read('ca.crt'), read('ca.key')), role);
  let host;

  function flags(identity = operator()) {
    const folder = mkdtempSync(path.join(session.folder, 'certs-'));
    const files = Object.entries(identity).map(([name, pem]) => {
      writeFileSync(path.join(folder, name), pem);
      return `--tls${name}=${folder}/${name}`;
    });
    return ['--tlsverify', `--tlscacert=${clusterFile('ca.crt')}`, '-H', `tcp://${host}:2376`, ...files];
  }

  const docker = (args, { identity, ...options } = {}) =>
    sh('docker', [...flags(identity), ...args], { env, ...options });

  /** Starts a command that runs until the test ends. Returns a function that reads its output so far. */
  function follow(args) {
    const child = spawn('docker', [...flags(), ...args], { env, stdio: ['ignore', 'pipe', 'inherit'] });
    onTestFinished(() => void child.kill());
    let text = '';
    child.stdout.on('data', (chunk) => (text += chunk));
    return () => text;
  }

  beforeAll(async () => {
    host = (await session.belt(`ip ${machine}`)).trim();
    const built = await docker(['build', '-t', 'base', path.join(session.folder, context)]);
    expect(built.code, built.stderr).toBe(0);
    const started = await docker([
      'run',
      '-d',
      '--name',
      'box',
      'base',
      'sh',
      '-c',
      'while true; do echo tick; sleep 1; done',
    ]);
    expect(started.stderr).toBe('');
    return () => docker(['rm', '-f', 'box', 'flood']);
  });

  test.each([
    ['a client without a certificate', () => ({}), /certificate/],
    ['a worker', member('worker'), /not allowed to use the Docker API/],
    ['a manager', member('manager'), /not allowed to use the Docker API/],
    ['a machine', member('machine'), /not allowed to use the Docker API/],
    ["another cluster's operator", () => issue(createAuthority('f'.repeat(32), Date.now()), 'operator'), /certificate/],
  ])('refuses %s with the reason', async (_name, identity, reason) => {
    const { code, stderr } = await docker(['ps'], { identity: identity() });
    expect(code).not.toBe(0);
    expect(stderr).toMatch(reason);
  });

  test('exec -it allocates a terminal and returns the exit code', async () => {
    // script(1) provides the client's terminal.
    const command = `docker ${flags().join(' ')} exec -it box sh -c "tty && exit 7"`;
    const { code, stdout } = await sh('script', ['-qec', command, '/dev/null'], { env });
    expect(stdout).toContain('/dev/pts/');
    expect(code).toBe(7);
  });

  test('exec -i returns the output that follows the end of its input', async () => {
    const { stdout } = await docker(['exec', '-i', 'box', 'wc', '-c'], { input: 'x'.repeat(300_000) });
    expect(stdout.trim()).toBe('300000');
  });

  test('logs -f and events stream', async () => {
    // This includes an event that precedes the connection.
    const since = `--since=${Math.floor(Date.now() / 1000)}`;
    const events = follow([
      'events',
      since,
      '--filter=type=container',
      '--format={{.Action}} {{.Actor.Attributes.name}}',
    ]);
    const logs = follow(['logs', '-f', '--tail', '1', 'box']);

    await until('two new ticks', 60_000, async () => logs().split('tick').length > 3);
    await docker(['run', '--rm', '--name', 'brief', 'base', 'true']);
    await until('the event', 60_000, async () => events().includes('start brief'));
  });

  test('builds an image', async () => {
    const input = 'FROM base\nRUN echo made > /made\nCMD cat /made\n';
    const { stdout, stderr } = await docker(['build', '-t', 'built', '-'], { input });
    expect(stdout + stderr).toMatch(/Successfully tagged built|naming to/);
    expect((await docker(['run', '--rm', 'built'])).stdout).toBe('made\n');
  });

  test('a client that does not read blocks no other client', async () => {
    expect((await docker(['run', '-d', '--name', 'flood', 'base', 'yes', 'x'.repeat(200)])).code).toBe(0);
    const slow = connect({ host, port: 2376, ...operator(), ca: read('ca.crt'), checkServerIdentity: () => undefined });
    onTestFinished(() => void slow.destroy());
    await once(slow, 'secureConnect');
    slow.pause();
    slow.write('GET /v1.41/containers/flood/logs?follow=1&stdout=1 HTTP/1.1\r\nHost: docker\r\n\r\n');

    for (let call = 0; call < 10; call += 1) expect((await docker(['version'])).code).toBe(0);
  });
}
