/** Runs the host survey script in a real `sh`. */
import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { renderShell } from '../../src/files/template.ts';

test.skipIf(!existsSync('/usr/bin/apt-config'))('detects an apt proxy in either configuration syntax', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-survey-'));
  const conf = path.join(folder, 'apt.conf');
  // No host name resolves here, so packages are only reachable through a proxy.
  writeFileSync(path.join(folder, 'getent'), '#!/bin/sh\nexit 2\n', { mode: 0o755 });
  const outputFor = (text: string): string => {
    writeFileSync(conf, text);
    const script = `say() { echo "$*"; }\n${renderShell('bootstrap/survey.sh')}\nsurvey_sources`;
    const env = { PATH: `${folder}:/usr/bin:/bin`, APT_CONFIG: conf };
    return spawnSync('/bin/sh', ['-c', script], { env, encoding: 'utf8' }).stdout;
  };
  const configs = ['Acquire::http::Proxy "http://p:3128";', 'Acquire { http { Proxy "http://p:3128"; }; };', ''].map(
    outputFor,
  );
  rmSync(folder, { recursive: true });
  expect(configs).toEqual(['', '', expect.stringMatching(/^fact unresolved /)]);
});

test.skipIf(existsSync('/sys/class/net/belt0'))('detects that the mesh port is in use', async () => {
  const socket = createSocket({ type: 'udp4', reuseAddr: true }).bind(51_820, '127.0.0.1');
  await once(socket, 'listening');
  const script = `say() { echo "$*"; }\n${renderShell('bootstrap/survey.sh')}\nsurvey_network`;
  const { stdout } = spawnSync('/bin/sh', ['-c', script], { encoding: 'utf8' });
  socket.close();
  expect(stdout).toContain('fact mesh-port taken\n');
});
