/**
 * Joins and leaves while something dies by kill -9 at a chosen moment: Docker Engine (of the node
 * itself, of Docker's leader), an agent (of the node itself, of the managers' leader), the CLI. The same line again
 * must end well each time, with both planes of one mind and no ghost left.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { describe, expect, test } from 'vitest';

import { deaths, type Death } from '../crash/crash.ts';
import { AGENT, DOCKERD, MANAGERS, MINUTES, MOMENT, SWARM_FOLDER, useCrashCluster } from './crash-cluster.ts';
import { skipReason, until } from './stage.ts';

const SEED = Number(process.env['BELT_CRASH_SEED'] ?? 1);
const CLI_DEATHS = Number(process.env['BELT_CRASH_SEEDS'] ?? 4);
const MAIN = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url));
const DIE_AT = fileURLToPath(new URL('../crash/die-at.ts', import.meta.url));

describe.skipIf(skipReason !== null)('killed in the middle', { timeout: 10 * MINUTES }, () => {
  const { session, belt, agreed, agreedAfterHealing, killedDuring } = useCrashCluster('crash');

  test('a join waits for an agent that runs but does not listen yet', async () => {
    const rule = 'INPUT -p tcp --dport 2378 -j REJECT --reject-with tcp-reset';
    await session.on('node1', `iptables -I ${rule}; systemd-run -q --collect sh -c "sleep 5; iptables -D ${rule}"`);

    await belt('swarm join mg0 node1');
    await agreed(MANAGERS, ['node1']);
    await belt('swarm leave --yes node1');
  });

  test.each([
    ['dockerd', 'was asked to join', 'before it left', DOCKERD, MOMENT.asked, MOMENT.now],
    ['dockerd', 'has its certificate', 'when it left', DOCKERD, MOMENT.certified, MOMENT.out],
    ['dockerd', 'is in', 'when it left', DOCKERD, MOMENT.in, MOMENT.out],
    ['the agent', 'asked its engine to join', 'before it left', AGENT, MOMENT.asked, MOMENT.now],
    ['the agent', 'sees its engine in', 'when it left', AGENT, MOMENT.in, MOMENT.out],
  ])('%s is killed when it %s, and %s', async (_what, _joins, _leaves, victim, joins, leaves) => {
    await killedDuring('swarm join mg0 node1', 'node1', victim, joins);
    await agreed(MANAGERS, ['node1']);
    await killedDuring('swarm leave --yes node1', 'node1', victim, leaves);
    await agreed(MANAGERS, []);
    expect((await session.on('node1', 'docker info --format "{{.Swarm.LocalNodeState}}"')).trim()).toBe('inactive');
  });

  test('Docker’s leader and the agents’ leader die while three nodes join', async () => {
    for (const victim of [DOCKERD, AGENT]) {
      const leader =
        victim === DOCKERD
          ? ((await session.dockerNodes('mg0')).find((row) => / Leader$/.test(row))?.split(' ')[0] ?? '')
          : ((await session.nodes()).find((node) => node.managerStatus === 'leader')?.name ?? '');
      await killedDuring("swarm join mg0 'node[1:3]'", leader, victim, '[ $(docker node ls -q | wc -l) -gt 3 ]');
      await agreedAfterHealing(MANAGERS, ['node1', 'node2', 'node3']);
      await belt("swarm leave --yes 'node[1:3]'");
      await agreed(MANAGERS, []);
    }
  });

  test('a node joins while the engine of the agents’ leader is cut off from Docker’s quorum', async () => {
    const leader = async () => (await session.nodes()).find(({ managerStatus }) => managerStatus === 'leader')?.name;
    const cutOff = await leader();
    const rule = '-p tcp --dport 2377 -j REJECT --reject-with tcp-reset';
    await session.on(cutOff, `iptables -I INPUT ${rule} && iptables -I OUTPUT ${rule}`);
    try {
      await until('another manager leads', 2 * MINUTES, async () => ((await leader()) ?? cutOff) !== cutOff);
      await belt('swarm join mg0 node1');
      expect((await session.tried('swarm status')).stderr).not.toMatch(/belt swarm rebuild|lost its quorum/);
    } finally {
      await session.on(cutOff, `iptables -D INPUT ${rule} && iptables -D OUTPUT ${rule}`);
    }

    await agreedAfterHealing(MANAGERS, ['node1']);
    await belt('swarm leave --yes node1');
    await agreed(MANAGERS, []);
  });

  test(`the CLI dies at ${CLI_DEATHS} moments of join, promote, demote and leave each (seed ${SEED})`, {
    timeout: 20 * MINUTES,
  }, async () => {
    const lines = [
      ['join', 'mg0', 'node2'],
      ['promote', 'node2'],
      ['demote', 'node2'],
      ['leave', '--yes', 'node2'],
    ] as const;
    const run = async (words: readonly string[], env: NodeJS.ProcessEnv): Promise<string | number | null> => {
      const child = spawn(process.execPath, ['--import', DIE_AT, MAIN, 'swarm', ...words], {
        cwd: session.folder,
        env: { ...session.env, ...env },
        stdio: 'ignore',
      });
      const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
      return signal ?? code;
    };
    const counts: number[] = [];
    for (const words of lines) {
      const file = path.join(session.folder, 'moments');
      expect(await run(words, { BELT_COUNT_TO: file })).toBe(0);
      counts.push(Number(readFileSync(file, 'utf8')));
    }
    const plans: Death[][] = counts.map((count, index) => deaths(SEED + index, count, CLI_DEATHS));
    let killed = 0;
    for (let round = 0; round < CLI_DEATHS; round += 1) {
      for (const [index, words] of lines.entries()) {
        const death = plans[index]![round]!;
        if ((await run(words, { BELT_DIE_AT: String(death.at), BELT_DIE_HOW: death.how })) === 'SIGKILL') killed += 1;
        console.log(`swarm ${words.join(' ')} died ${death.how} moment ${death.at} of ${counts[index]}`);
        await belt(`swarm ${words.join(' ')}`);
        await agreed(index === 1 ? [...MANAGERS, 'node2'] : MANAGERS, index === 0 || index === 2 ? ['node2'] : []);
      }
    }
    expect(killed).toBeGreaterThan(2 * CLI_DEATHS);
  });

  test('a worker replaces the dead manager that it joined through, and keeps its node ID', async () => {
    await belt('swarm join mg0 node3');
    const { RemoteAddr } = JSON.parse(await session.on('node3', `cat ${SWARM_FOLDER}/docker-state.json`));
    const addresses = await session.docker('mg0', `node inspect -f {{.ManagerStatus.Addr}} ${MANAGERS.join(' ')}`);
    const dead = MANAGERS[addresses.split('\n').indexOf(RemoteAddr)];
    const nodeId = () => session.on('node3', 'docker info --format {{.Swarm.NodeID}}');
    const before = await nodeId();
    await belt(`kill ${dead}`);
    await until('the manager is reported as unreachable', MINUTES, async () =>
      new RegExp(`^${dead} +unreachable`, 'm').test((await session.tried('swarm status')).stdout),
    );
    await belt(`swarm replace --yes ${dead} node3`);
    await session.shown('node3', 3, 3);
    expect(await nodeId()).toBe(before);
    await until('the redirect is removed', MINUTES, async () => {
      const rules = await session.on('node3', 'iptables-save -t nat');
      return !rules.includes('BELT-MANAGERS');
    });
  });
});
