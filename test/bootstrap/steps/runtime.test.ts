/** Downloading the runtime from another machine, in a real `sh`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import type { Conversation } from '../../../src/bootstrap/conversation.ts';
import { deliverRuntime } from '../../../src/bootstrap/deliver-runtime.ts';
import { Seeds } from '../../../src/bootstrap/seeds.ts';
import { renderShell } from '../../../src/files/template.ts';

/** A server that prints its port and suspends itself before accepting any connection. */
const HUNG_SERVER = `const server = require('node:net').createServer().listen({ port: 0, host: '127.0.0.1', backlog: 1 }, () => {
  require('node:fs').writeSync(1, String(server.address().port));
  process.kill(process.pid, 'SIGSTOP');
});`;

test('curl, wget and bash give up within seconds on a seed whose firewall drops packets', async () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-fetch-'));
  const hung = spawn(process.execPath, ['-e', HUNG_SERVER], { stdio: ['ignore', 'pipe', 'inherit'] });
  const port = Number((await once(hung.stdout, 'data'))[0]);
  // These connections fill the listen backlog, so later ones get no response.
  const waiting = [1, 2, 3, 4].map(() => connect(port, '127.0.0.1').on('error', () => undefined));
  await Promise.all(waiting.slice(0, 2).map((socket) => once(socket, 'connect')));
  const variables = { seed: `127.0.0.1:${port}`, path: 'x', archive_sha256: 'x', sha256: 'x', format: 'gz', size: 1 };
  const script = `R=${folder}\nsay() { echo "$*"; }\n${renderShell('bootstrap/act.sh')}${renderShell('bootstrap/runtime-fetch.sh', variables)}`;
  const fetchWith = async (tool: string): Promise<string> => {
    const bin = path.join(folder, tool);
    mkdirSync(bin);
    for (const name of ['mkdir', 'rm', 'timeout', 'sha256sum', 'cut', tool])
      symlinkSync(`/usr/bin/${name}`, path.join(bin, name));
    const child = spawn('/bin/sh', ['-c', script], { env: { PATH: bin }, stdio: ['ignore', 'pipe', 'ignore'] });
    return String((await child.stdout.toArray()).join('')).trim();
  };
  const output = await Promise.all(['curl', 'wget', 'bash'].map(fetchWith));
  for (const socket of waiting) socket.destroy();
  hung.kill('SIGKILL');
  rmSync(folder, { recursive: true });
  expect(output).toEqual(Array(3).fill('begin runtime\nunfetched'));
});

test('formats the address of an IPv6-only seed with brackets, as in URLs', async () => {
  const seeds = new Seeds();
  for (let count = 0; count < 2; count += 1) seeds.expect('a');
  const output = ['done', 'seeding'];
  const conversation = {
    send: async () => undefined,
    raw: async () => undefined,
    until: async () => ({ word: output.shift(), rest: '2377' }),
  } as unknown as Conversation;
  const archive = { format: 'gz', path: import.meta.filename, bytes: 1, size: 1, archiveSha256: 'x', sha256: 'x' };
  const signal = AbortSignal.timeout(180_000);
  await deliverRuntime(conversation, seeds, {
    archive,
    machine: { name: 'a1' },
    place: 'a',
    address: '2001:db8::7',
    signal,
  });
  expect(await seeds.claim('a')).toMatchObject({ from: 'seed', seed: { address: '[2001:db8::7]:2377' } });
});
