import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { isIP, Socket } from 'node:net';
import { runInNewContext } from 'node:vm';
import { expect, onTestFinished, test } from 'vitest';

import { commandLine } from './clouds/command-line.ts';
import { CrashSite } from './crash/crash.ts';

/** Runs the preload on a stand-in socket, so that a broken preload sends nothing either. */
function outcomeOf(...args) {
  const { promise, resolve } = Promise.withResolvers();
  class StandIn {
    connect(..._args) {
      resolve('connected');
    }
    destroy({ code }) {
      resolve(code);
    }
  }
  const modules = { 'node:net': { isIP, Socket: StandIn }, 'node:dns/promises': {} };
  const require = (name) => modules[name] ?? createRequire(import.meta.url)(name);
  runInNewContext(readFileSync(new URL('loopback-only.cjs', import.meta.url), 'utf8'), { require, process });
  new StandIn().connect(...args);
  return promise;
}

test('only connections to this computer pass', async () => {
  expect(await outcomeOf([{ host: '203.0.113.9', port: 2378 }, null])).toBe('ENETUNREACH');
  expect(await outcomeOf(22, '2001:db8::1')).toBe('ENETUNREACH');
  expect(await outcomeOf({ host: '127.0.0.1.example', port: 443 })).toBe('ENOTFOUND');
  expect(await outcomeOf({ host: '127.9.0.2', port: 2378 })).toBe('connected');
  expect(await outcomeOf({ host: 'docker', path: '/tmp/docker.sock' })).toBe('connected');
});

test('test workers and the processes that they start have the preload', () => {
  expect(String(Socket.prototype.connect)).toContain('isThisComputer');
  for (const site of [commandLine(''), new CrashSite()]) {
    onTestFinished(() => site.remove());
    const source = execFileSync(process.execPath, ['-p', 'String(net.Socket.prototype.connect)'], { env: site.env });
    expect(String(source)).toContain('isThisComputer');
  }
});
