/** The standalone server of Next.js, which listens on the first address of `$HOSTNAME`. `.ci/next` builds it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';

import { expect, onTestFinished, test } from 'vitest';

import { explainListeners, listeningSockets } from '../../../src/planning/domains/listeners.ts';
import { until } from '../../until.ts';
import { freePort, routeTo, startProxy } from './proxy.ts';

const SERVER = '/opt/belt-next/.next/standalone/server.js';

test.each([
  ['127.0.0.2', 'unreachable', expect.stringMatching(/only on 127\.0\.0\.2, .*HOSTNAME=0\.0\.0\.0/)],
  ['0.0.0.0', 'healthy', null],
])(
  'with HOSTNAME=%s it is %s',
  async (HOSTNAME, status, cause) => {
    const proxy = await startProxy();
    const port = await freePort();
    const server = spawn(process.execPath, [SERVER], { env: { HOSTNAME, PORT: String(port) }, stdio: 'ignore' });
    onTestFinished(() => Promise.all([proxy.stop(), server.kill('SIGKILL') && once(server, 'exit')]));

    const sockets = () => listeningSockets(readFileSync(`/proc/${server.pid}/net/tcp`, 'utf8'));
    await until('it listens', 60_000, async () => sockets().some((socket) => socket.port === port));
    const routes = [routeTo(port)];
    await proxy.serve(routes);

    expect(await proxy.judge(routes, { limits: { slowMs: 2_000 } })).toMatchObject([{ status }]);
    expect(explainListeners({ sockets: sockets(), proxied: '127.0.0.1' }, port)).toEqual(cause);
    if (status === 'healthy') expect((await proxy.visit('/')).body).toContain('<p>shop</p>');
  },
  120_000,
);
