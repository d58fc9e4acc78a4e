/** Redirects connections for lost managers to the survivor, with real iptables in a network namespace. */
import { spawnSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { removeRedirects, redirectToManager } from '../../../src/swarm-agent/engine/manager-redirect.ts';
import type { RunProgram } from '../../../src/swarm-agent/engine/run-program.ts';

const NAMESPACE = `belt-detour${process.pid}`;
const canRun = process.getuid?.() === 0 && spawnSync('iptables-save', ['-t', 'nat']).status === 0;

describe.skipIf(!canRun)('a worker’s engine', () => {
  const runInNamespace = (program: string, args: readonly string[], input = ''): string => {
    const { status, stdout, stderr } = spawnSync('ip', ['netns', 'exec', NAMESPACE, program, ...args], {
      input,
      encoding: 'utf8',
    });
    if (status !== 0) throw new Error(`${program}: ${stderr}`);
    return stdout;
  };
  const run: RunProgram = (program, args, stdin) => Promise.resolve(runInNamespace(program, args, stdin));
  const rules = (): string =>
    runInNamespace('iptables-save', ['-t', 'nat'])
      .replace(/^#.*$/gm, '')
      .replace(/\[.*\]/g, '');
  /** Whether a manager accepts a connection to the address. */
  const accepts = (address: string): boolean => {
    const call = `exec 3<>/dev/tcp/${address}/2377 && read -t 2 -r line <&3 && [ "$line" = manager ]`;
    return (
      spawnSync('ip', ['netns', 'exec', NAMESPACE, 'timeout', '2', 'bash', '-c', call], { stdio: 'ignore' }).status ===
      0
    );
  };

  beforeAll(async () => {
    spawnSync('ip', ['netns', 'add', NAMESPACE]);
    runInNamespace('ip', 'link set lo up'.split(' '));
    for (const address of ['198.18.251.1/32', '198.18.251.2/32'])
      runInNamespace('ip', ['address', 'add', address, 'dev', 'lo']);
    const server = `require('net').createServer((socket) => socket.end('manager\\n')).listen(2377, '198.18.251.2')`;
    runInNamespace('sh', ['-c', `"${process.execPath}" -e "${server}" >/dev/null 2>&1 & echo $! >/tmp/${NAMESPACE}`]);
    for (let tries = 0; tries < 200 && !accepts('198.18.251.2'); tries += 1) await sleep(50);
  });
  afterAll(() => {
    spawnSync('sh', ['-c', `kill $(cat /tmp/${NAMESPACE}); rm /tmp/${NAMESPACE}; ip netns del ${NAMESPACE}`]);
  });

  test('reaches the surviving manager at every manager address, and leaves no rule behind', async () => {
    const before = rules();
    expect([accepts('198.18.251.1'), accepts('198.18.251.2')]).toEqual([false, true]);
    await redirectToManager('198.18.251.9', run);
    await redirectToManager('198.18.251.2', run);
    expect([accepts('198.18.251.1'), accepts('198.18.251.2')]).toEqual([true, true]);
    await removeRedirects(run);
    expect(accepts('198.18.251.1')).toBe(false);
    expect(rules()).toBe(before);
    await removeRedirects(run);
  });
});
