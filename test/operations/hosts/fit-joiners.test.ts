/** A joiner that cannot be bootstrapped is refused before the migration to the mesh restarts any task. */
import { beforeEach, expect, test, vi } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { machineShell } from '../../../src/operations/hosts/host-shells.ts';
import { migrateNetwork } from '../../../src/operations/upgrade/migrate-network.ts';
import { migrateToMesh } from '../../../src/operations/upgrade/secure-network.ts';
import { plannedMachine } from '../../../src/planning/network/join-ports.ts';
import { DEBIAN, DOCKER_IO } from '../../bootstrap/host-lines.ts';

vi.mock('../../../src/operations/hosts/host-shells.ts', async (real) => ({ ...(await real()), machineShell: vi.fn() }));
vi.mock('../../../src/operations/hosts/mesh-port.ts', () => ({ requireMeshPort: async () => {} }));
vi.mock('../../../src/operations/upgrade/migrate-network.ts', () => ({ migrateNetwork: vi.fn() }));
vi.mock('../../../src/workspace/swarm-session.ts', async (real) => ({ ...(await real()), withSwarm: async () => [] }));

const [s1, s2] = [1, 2].map((at) => plannedMachine({ name: `s${at}`, address: 'x' }, `203.0.113.${at}`, 'default'));
const ws = {
  signal: new AbortController().signal,
  ports: { now: () => 0, env: {} },
  settings: async () => ({ top: {}, blocks: {} }),
  cluster: () => ({ state: { machines: { s1, s2 } }, tag: { clusterId: 'ours' } }),
  during: (_kind, _title, _total, act) => act(),
};

/** Migrates for a joiner that prints these lines in addition to the facts of Debian with Docker. */
function migrate(lines) {
  const facts = [...DEBIAN, ...DOCKER_IO].map((fact) => `fact ${fact}`);
  machineShell.mockReturnValue(async () => {
    if (lines instanceof Error) throw lines;
    return [...lines, ...facts, 'end yes'].map((line) => `belt: ${line}\n`).join('');
  });
  return migrateToMesh(ws, { nodes: [s1], joiners: [s2] });
}

beforeEach(() => migrateNetwork.mockClear());

test.each([
  ['cannot get libatomic', ['fact libatomic missing', 'unavailable libatomic1'], 'unfit_host', 'Install libatomic1'],
  ["cannot get WireGuard's tools", ['unavailable wireguard-tools'], 'unfit_host', 'Install wireguard-tools'],
  ['has an old C library', ['fact libc glibc 2.17'], 'unfit_host', 'glibc 2.28'],
  ['has a wrong clock', ['fact clock 90000'], 'unfit_host', 'clock'],
  ['belongs to another cluster', ['cluster theirs'], 'refused', "another cluster's agent"],
  ['does not answer', new BeltError('unreachable', 's2 is unreachable'), 'unreachable', 's2'],
])('nothing is migrated for a server that %s', async (_what, lines, code, text) => {
  await expect(migrate(lines)).rejects.toMatchObject({ code, message: expect.stringContaining(text) });
  expect(migrateNetwork).not.toHaveBeenCalled();
});

test('the swarm is migrated for a server that can get its packages', async () => {
  await migrate(['fact libatomic missing']);
  expect(migrateNetwork).toHaveBeenCalledOnce();
});
