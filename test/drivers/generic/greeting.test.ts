/** A low open-file limit must not cause running hosts to be reported as off. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';

import { greet } from '../../../drivers/generic/greeting.ts';

const GREETING = new URL('../../../drivers/generic/greeting.ts', import.meta.url).href;

test('reads the SSH banners of 300 hosts with a limit of 64 open files', async () => {
  const server = createServer((socket) => socket.on('error', () => undefined).write('SSH-2.0-here\r\n'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const script = `const { greet } = await import('${GREETING}');
    const { signal } = new AbortController();
    const greetings = await Promise.all(Array.from({ length: 300 }, () => greet({ address: '127.0.0.1', port: ${port}, through: null }, 10000, signal)));
    console.log(greetings.filter(({ isUp }) => isUp).length);`;
  const child = spawn('/bin/sh', [
    '-c',
    'ulimit -n 64 && exec "$0" --input-type=module -e "$1"',
    process.execPath,
    script,
  ]);
  const [output, stderr] = await Promise.all([text(child.stdout), text(child.stderr)]);
  server.close();
  expect([output, stderr]).toEqual(['300\n', '']);
});

test('a connection that a bastion opens too late is closed', async () => {
  const late = new PassThrough();
  let open: (channel: PassThrough) => void = () => undefined;
  const through = (): Promise<PassThrough> => new Promise((resolve) => (open = resolve));
  const { signal } = new AbortController();
  expect(await greet({ address: '10.0.0.1', port: 22, through }, 20, signal)).toMatchObject({ isUp: false });
  open(late);
  await once(late, 'close');
  expect(late.destroyed).toBe(true);
}, 5_000);
