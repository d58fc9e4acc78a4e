/** The refusals for a server whose ufw admits too little, and the probes of a swarm that leaves the mesh. */
import { expect, test, vi } from 'vitest';

import { formatHint } from '../../../src/hint.ts';
import { findDirectRefusal } from '../../../src/operations/hosts/check-ports.ts';
import { machineShell } from '../../../src/operations/hosts/host-shells.ts';
import { requireMeshPort } from '../../../src/operations/hosts/mesh-port.ts';
import { plannedMachine } from '../../../src/planning/network/join-ports.ts';
import { planLeavingProbes } from '../../../src/planning/network/probes.ts';
import { placed } from '../../planning/network/places.ts';

vi.mock('../../../src/operations/hosts/host-shells.ts', async (real) => ({ ...(await real()), machineShell: vi.fn() }));

const server = (name, address) => plannedMachine({ name, address }, address, 'default');
const [a, b] = [server('a', '203.0.113.1'), server('b', '203.0.113.2')];
const ws = {
  signal: new AbortController().signal,
  settings: async () => ({ top: {}, blocks: {} }),
  during: (_kind, _title, _total, act) => act(),
};

/** Each server prints these facts, whatever the script. */
function answer(facts) {
  const outputOf = (name) => [...facts[name], 'end yes'].map((fact) => `belt: ${fact}\n`).join('');
  machineShell.mockImplementation(
    (_ws, { name }) =>
      async () =>
        outputOf(name),
  );
}

test("the advice for the mesh's port also opens the engine's and the agent's", async () => {
  answer({ a: ['listening', 'sent'], b: ['listening', 'sent', 'silent', 'firewall ufw'] });
  const { hint } = await requireMeshPort(ws, { hub: a, others: [b] }).catch((error) => error);
  expect(formatHint(hint)).toContain(
    'ufw allow 2376/tcp && ufw allow 2378/tcp && ufw allow 51820/udp && ufw allow in on belt0',
  );
});

test("a migration out of the mesh is refused with the command that opens Docker's ports", async () => {
  answer({ a: ['closed 203.0.113.2:2377', 'closed 203.0.113.2:7946'], b: ['firewall ufw', 'restricted yes'] });
  const { message, hint } = await findDirectRefusal(ws, [a, b]);
  expect(message).toContain('a cannot reach b at 203.0.113.2 on 2377/tcp, 7946/tcp');
  expect(formatHint(hint)).toMatch(/belt exec b -- .*2377\/tcp.*7946\/tcp.*7946\/udp.*4789\/udp/);

  answer({ a: [], b: ['firewall ufw'] });
  expect(await findDirectRefusal(ws, [a, b])).toBeNull();
});

test("a swarm that leaves the mesh has Docker's ports probed", () => {
  const places = [placed('ec2:eu-west-1', 0, 'manager'), placed('ec2:eu-west-1', 1)];
  const probes = planLeavingProbes(places, [], 4789, 1500).filter(({ to }) => to === 'mg0');
  expect(probes.map(({ kind, port }) => `${port}/${kind}`)).toEqual(['2377/tcp', '7946/tcp', '7946/udp']);
});
