/** Warnings about engine versions with known bugs, from Docker's node list to the message. */
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { engineUpgradeWarnings, knownEngineBugs } from '../../../src/operations/engines/engine-warnings.ts';

const signal = new AbortController().signal;

/** A swarm of these versions by node name. Docker lists no description for the nodes in `late`. */
function swarmOf(versions: Record<string, string>, late: string[] = []) {
  const names = Object.keys(versions);
  const rows = names.map((name) => ({
    name,
    role: name.startsWith('mg') ? 'manager' : 'worker',
    dockerId: `id-${name}`,
    engine: 'docker',
  }));
  return {
    rows,
    workload: { services: [], nodes: names.map((name) => ({ id: `id-${name}`, engineVersion: versions[name] })) },
    cluster: async () => ({ nodes: rows }),
    node: async (name: string) => ({ engineVersion: versions[name] }),
    engine: async () =>
      names.map((name) => ({
        ID: `id-${name}`,
        Description: late.includes(name) ? undefined : { Engine: { EngineVersion: versions[name] } },
      })),
  };
}

const NAMES = expect.stringMatching(/may not resolve.*fixed in 29.8.0/);
const CRASH = expect.stringMatching(/on mg0: .*leader can crash.*fixed in 29\.5\.0/);
const DROPS = expect.stringMatching(/connections.*fixed in 29\.1\.5/);
const overlay = (on: string, fix: string) => expect.stringMatching(`on ${on}: encrypted overlay.*fixed in ${fix}`);

test.each([
  [{ mg0: '26.1.5+dfsg1', node1: '28.5.2' }, []],
  [{ mg0: '29.1.3', node1: '29.1.3' }, [CRASH, DROPS, NAMES]],
  [{ mg0: '26.1.5', node1: '29.1.3' }, [overlay('node1', '29.2.1'), DROPS, NAMES]],
  [{ mg0: '29.4.3', node1: '29.2.0' }, [CRASH, overlay('node1', '29.2.1'), NAMES]],
  [{ mg0: '29.5.0', node1: '29.2.1' }, [NAMES]],
  [{ mg0: '29.8.0', node1: '29.8.2' }, [expect.stringMatching(/unreachable on overlay.*fixed in 29.9.0/)]],
  [{ mg0: '29.9.0', node1: '29.10.2' }, []],
  [{ mg0: '29.6.2' }, [expect.stringMatching(/refuses the login/)]],
  [{ mg0: '29.0.0' }, [DROPS, expect.stringMatching(/bridge networks/)]],
  [{ mg0: '28.2.2', node1: '25.0.14' }, []],
  [{ mg0: '28.2.2', node1: '28.3.0' }, [overlay('mg0', '28.3.0')]],
  [{ mg0: '25.0.12', node1: '25.0.13' }, [overlay('node1', '25.0.15')]],
  [{ mg0: '28.2.2', node1: '' }, []],
  [{ mg0: '29.1.3\u001b[2J' }, []],
])('a swarm of %j', async (versions, warnings) => {
  expect(await knownEngineBugs(swarmOf(versions), signal)).toEqual(warnings);
});

test('a node that just joined is checked before Docker lists its version', async () => {
  const swarm = swarmOf({ mg0: '26.1.5', node1: '29.2.0' }, ['node1']);
  expect(await knownEngineBugs(swarm, signal, ['node1'])).toEqual([overlay('node1', '29.2.1'), NAMES]);
});

test('a Docker without quorum neither blocks nor fails the report', async () => {
  const engine = (_request: unknown, limit: AbortSignal) =>
    new Promise((_, reject) => limit.addEventListener('abort', () => reject(new BeltError('interrupted', 'aborted'))));
  expect(await knownEngineBugs({ ...swarmOf({ mg0: '29.1.3' }), engine }, signal)).toEqual([]);
});

test.each([
  [{ mg0: '26.1.5', node1: '26.1.5' }, '5:29.10.2-1~debian.13~trixie', []],
  [{ mg0: '29.1.3', node1: '29.1.3' }, '5:29.10.2-1~ubuntu', [expect.stringMatching(/until every node is upgraded/)]],
  [{ mg0: '29.1.3' }, '5:29.5.2-1~ubuntu', []],
  [{ mg0: '29.5.2' }, '5:28.5.2-1~ubuntu', [expect.stringMatching(/containerd image store.*mg0/)]],
  [{ mg0: '28.5.2' }, '29.1.3-0ubuntu3~24.04.2', [CRASH, DROPS]],
])('an upgrade of %j to %s', async (versions, version, warnings) => {
  const changes = new Map(Object.keys(versions).map((name) => [name, { version }]));
  const ws = { ports: { env: { PATH: '/nowhere' } }, signal };
  expect(await engineUpgradeWarnings(ws, swarmOf(versions), changes)).toEqual(warnings);
});
