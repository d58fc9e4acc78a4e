/** Compares machines, belt's nodes and Docker's nodes: every kind of mismatch, and no finding if all agree. */
import { expect, test } from 'vitest';

import type { NodeRow } from '../../../src/swarm/client/nodes.ts';
import { compareLists, type Lists } from '../../../src/swarm/nodes/node-mismatches.ts';
import type { DockerNode } from '../../../src/planning/tasks/workload.ts';

const node = (name: string, change: Partial<NodeRow> = {}): NodeRow =>
  ({
    name,
    id: name.padEnd(32, '0'),
    dockerId: `d-${name}`,
    role: 'worker',
    status: 'ready',
    engine: 'docker',
    becoming: null,
    ...change,
  }) as NodeRow;
const engine = (name: string, change: Partial<DockerNode> = {}): DockerNode =>
  ({ id: `d-${name}`, hostname: name, role: 'worker', ready: true, ...change }) as DockerNode;

const ALL: Lists = {
  machines: new Set(['m0', 'w0']),
  nodes: [node('m0', { role: 'manager' }), node('w0')],
  docker: [engine('m0', { role: 'manager' }), engine('w0')],
  lost: [],
  unreachable: new Map(),
};

test.each<[string, Partial<Lists>, readonly string[]]>([
  ['no mismatch', {}, []],
  [
    'a dead node’s machine is gone',
    { machines: new Set(['m0']), nodes: [node('m0', { role: 'manager' }), node('w0', { status: 'down' })] },
    ['node without machine w0: belt swarm remove w0'],
  ],
  [
    'a dead manager’s machine is gone',
    { machines: new Set(['w0']), nodes: [node('m0', { role: 'manager', status: 'down' }), node('w0')] },
    ['node without machine m0: belt swarm remove m0 --promote auto'],
  ],
  [
    'a node without a machine has yet to find the new leader',
    { machines: new Set(['m0']), nodes: [node('m0', { role: 'manager' }), node('w0', { status: 'unknown' })] },
    [],
  ],
  [
    'an unknown engine has yet to register',
    { docker: [...(ALL.docker ?? []), engine('x', { ready: false, registering: true })] },
    ['engine without node x: belt docker node inspect d-x'],
  ],
  [
    'a manager only in Docker',
    { docker: [engine('m0', { role: 'manager' }), engine('w0', { role: 'manager' })] },
    ['half a manager w0: belt swarm promote w0'],
  ],
  ['a manager only in belt', { docker: [engine('m0'), engine('w0')] }, ['half a manager m0: belt swarm status']],
  [
    'a pending promotion',
    { nodes: [node('m0', { role: 'manager', becoming: 'manager' }), node('w0')], docker: [engine('m0'), engine('w0')] },
    [],
  ],
  [
    'an engine that left',
    { docker: [engine('m0', { role: 'manager' })] },
    ['node without engine w0: belt logs --unit engine w0'],
  ],
  [
    'an engine that does not start',
    { docker: [engine('m0', { role: 'manager', ready: false }), engine('w0')] },
    ['node without engine m0: belt logs --unit engine m0'],
  ],
  [
    'an unknown engine',
    { docker: [...(ALL.docker ?? []), engine('x')] },
    ['engine without node x: belt docker node inspect d-x'],
  ],
  ['a join in progress', { docker: [...(ALL.docker ?? []), engine('')] }, []],
  ['no engines at all', { docker: null, nodes: [node('m0', { engine: 'none', dockerId: null })] }, []],
  [
    'a down node on a running machine',
    {
      nodes: [node('m0', { role: 'manager' }), node('w0', { status: 'down' })],
      unreachable: new Map([['w0', 'belt logs w0']]),
    },
    ['silent node w0: belt logs w0'],
  ],
  [
    'an agent of a former swarm',
    { lost: ['w9'] },
    [expect.stringMatching(/^lost node w9: belt swarm leave w9/) as string],
  ],
])('%s', (_name, change, found) => {
  const findings = compareLists({ ...ALL, ...change });
  expect(findings.map(({ finding, name, next }) => `${finding} ${name}: ${next}`)).toEqual(found);
});
