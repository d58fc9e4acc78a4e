/** Redirects connections for lost managers to the survivor, with real iptables in a network namespace. */
import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { removeDetours, leadTo } from '../../../src/swarm-agent/engine/manager-detour.ts';
import type { RunProgram } from '../../../src/swarm-agent/engine/run-program.ts';

const SPACE = `belt-detour${process.pid}`;
const canMake = process.getuid?.() === 0 && spawnSync('iptables-save', ['-t', 'nat']).status === 0;

describe.skipIf(!canMake)('a worker’s engine', () => {
  const inside = (program: string, args: readonly string[], input = ''): string => {
    const { status, stdout, stderr } = spawnSync('ip', ['netns', 'exec', SPACE, program, ...args], {
      input,
      encoding: 'utf8',
    });
    if (status !== 0) throw new Error(`${program}: ${stderr}`);
    return stdout;
  };
  const run: RunProgram = (program, args, stdin) => Promise.resolve(inside(program, args, stdin));
  const rules = (): string =>
    inside('iptables-save', ['-t', 'nat'])
      .replace(/^#.*$/gm, '')
      .replace(/\[.*\]/g, '');
  /** Whether a manager accepts a connection to the address. */
  const answers = (address: string): boolean => {
    const call = `exec 3<>/dev/tcp/${address}/2377 && read -t 2 -r line <&3 && [ "$line" = manager ]`;
    return (
      spawnSync('ip', ['netns', 'exec', SPACE, 'timeout', '2', 'bash', '-c', call], { stdio: 'ignore' }).status === 0
    );
  };

  beforeAll(() => {
    spawnSync('ip', ['netns', 'add', SPACE]);
    inside('ip', 'link set lo up'.split(' '));
    for (const address of ['198.18.251.1/32', '198.18.251.2/32'])
      inside('ip', ['address', 'add', address, 'dev', 'lo']);
    const server = `require('net').createServer((socket) => socket.end('manager\\n')).listen(2377, '198.18.251.2')`;
    inside('sh', ['-c', `"${process.execPath}" -e "${server}" >/dev/null 2>&1 & echo $! >/tmp/${SPACE}; sleep 0.5`]);
  });
  afterAll(() => {
    spawnSync('sh', ['-c', `kill $(cat /tmp/${SPACE}); rm /tmp/${SPACE}; ip netns del ${SPACE}`]);
  });

  test('reaches the surviving manager at every manager address, and leaves no rule behind', async () => {
    const before = rules();
    expect([answers('198.18.251.1'), answers('198.18.251.2')]).toEqual([false, true]);
    await leadTo('198.18.251.9', run);
    await leadTo('198.18.251.2', run);
    expect([answers('198.18.251.1'), answers('198.18.251.2')]).toEqual([true, true]);
    await removeDetours(run);
    expect(answers('198.18.251.1')).toBe(false);
    expect(rules()).toBe(before);
    await removeDetours(run);
  });
});
