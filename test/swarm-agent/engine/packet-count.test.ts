/** Counts real packets between two network namespaces, one of which has a firewall. */
import { spawnSync } from 'node:child_process';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { PacketCount, readCounts } from '../../../src/swarm-agent/engine/packet-count.ts';
import type { RunProgram } from '../../../src/swarm-agent/engine/run-program.ts';
import { OWN_MACHINES } from '../../shared-cache.ts';

const FROM = `belt-a${process.pid}`;
const TO = `belt-b${process.pid}`;
const run = (program: string, args: readonly string[], stdin = ''): string => {
  const env = { ...process.env, ...OWN_MACHINES };
  const { status, stdout, stderr } = spawnSync(program, args, { input: stdin, encoding: 'utf8', env });
  if (status !== 0) throw new Error(`${program} ${args.join(' ')}: ${stderr}`);
  return stdout;
};
const ip = (command: string): string => run('ip', command.split(' '));
const canRun = process.getuid?.() === 0 && spawnSync('iptables-save', ['-t', 'nat']).status === 0;

describe.skipIf(!canRun)('between two machines', () => {
  beforeAll(() => {
    for (const name of [FROM, TO]) ip(`netns add ${name}`);
    ip(`link add a${process.pid} netns ${FROM} type veth peer name b${process.pid} netns ${TO}`);
    for (const [name, link, address] of [
      [FROM, `a${process.pid}`, '198.18.250.1/30'],
      [TO, `b${process.pid}`, '198.18.250.2/30'],
    ] as const) {
      ip(`-n ${name} addr add ${address} dev ${link}`);
      ip(`-n ${name} link set ${link} up`);
    }
  });
  afterAll(() => [FROM, TO].forEach((name) => void spawnSync('ip', ['netns', 'del', name])));

  test('counts arrived and admitted packets separately, and leaves no rule behind', async () => {
    const runInTarget: RunProgram = async (program, args, stdin) =>
      run('ip', ['netns', 'exec', TO, program, ...args], stdin);
    await runInTarget('iptables', '-A INPUT -p udp --dport 7946 -j DROP'.split(' '), '');
    await runInTarget(
      'iptables',
      '-A INPUT -p tcp --dport 7946 -j REJECT --reject-with icmp-host-prohibited'.split(' '),
      '',
    );
    const rules = async (): Promise<string> =>
      (await runInTarget('iptables-save', ['-t', 'nat'], '')).replace(/^#.*$/gm, '');
    const before = await rules();
    const count = new PacketCount(runInTarget);
    const ports = [
      { protocol: 'udp', port: 4789 },
      { protocol: 'udp', port: 7946 },
      { protocol: 'tcp', port: 7946 },
    ] as const;
    const watched = { from: ['198.18.250.1', '198.18.250.9'], ports: [...ports] };
    expect(await count.begin(watched)).toBeNull();
    // A count that was never ended is replaced.
    expect(await count.begin(watched)).toBeNull();
    const tries = [
      { kind: 'udp', address: '198.18.250.2:4789', sizes: [64, 1472] },
      { kind: 'udp', address: '198.18.250.2:7946', sizes: [64] },
      { kind: 'tcp', address: '198.18.250.2:7946', sizes: [] },
      { kind: 'tcp', address: '198.18.250.2:2377', sizes: [] },
      { kind: 'tcp', address: '10.99.99.1:2377', sizes: [] },
    ];
    const attempt = new URL('../../../src/swarm-agent/transport/probe.ts', import.meta.url).href;
    const program = `const { probeAll } = await import('${attempt}'); console.log(JSON.stringify(await probeAll(${JSON.stringify(tries)})));`;
    const output = run('ip', ['netns', 'exec', FROM, process.execPath, '--input-type=module', '-e', program]);
    expect(JSON.parse(output)).toEqual({
      outcomes: ['refused', 'silent', 'unreachable', 'refused', 'no_route'],
      sends: [1500, null, null, null, null],
    });
    const seen = (await count.end()).filter(({ from }) => from === '198.18.250.1');
    expect(seen.map(({ arrived, admitted }) => [arrived, admitted])).toEqual([
      [2, 2],
      [1, 0],
      [1, 0],
    ]);
    expect(await rules()).toBe(before);
  });
});

test('reads counters of both kinds of iptables', () => {
  const saved = [
    '[5:300] -A BELT-ARRIVED -s 10.0.0.1/32 -p udp -m udp --dport 4789',
    '[2:120] -A BELT-ADMITTED -s 10.0.0.1/32 -p udp -m udp --dport 4789',
    '[9:540] -A DOCKER -s 10.0.0.1/32 -p udp -m udp --dport 4789',
  ].join('\n');
  expect(readCounts(saved)).toEqual([{ from: '10.0.0.1', protocol: 'udp', port: 4789, arrived: 5, admitted: 2 }]);
});
