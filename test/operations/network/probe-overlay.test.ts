/** The test of a new node's overlay traffic, on agents that count packets as the real ones do. */
import { expect, test, vi } from 'vitest';

import { formatHint } from '../../../src/hint.ts';
import { machineShell } from '../../../src/operations/hosts/host-shells.ts';
import { probeOverlay } from '../../../src/operations/network/probe-overlay.ts';

vi.mock('../../../src/operations/hosts/host-shells.ts', async (real) => {
  const shells = await real();
  const { inspectHost } = await import('../../../src/swarm/adoption/inspect-host.ts');
  const machineShell = vi.fn();
  const inspect = async ({ name }) => ({ name, ok: true, value: await inspectHost(machineShell(name)) });
  return { ...shells, machineShell, inspectAll: (_ws, machines) => Promise.all(machines.map(inspect)) };
});

const HOSTS = { m1: '10.1.0.1', m2: '10.1.0.2', w1: '10.1.0.3' };
const nameAt = (address) => Object.keys(HOSTS).find((name) => HOSTS[name].at(-1) === address.split(':')[0].at(-1));

/** `fate` says what becomes of a packet: `admitted`, `dropped`, `rejected` or `lost`. */
async function probe({ fate = () => 'admitted', nodes = ['m1', 'w1'], driver = 'generic', facts = [], ...site }) {
  const { network = 'private', sourceOf = (name) => HOSTS[name], cannotCount, dataPath, repair } = site;
  const counters = new Map();
  const send = (from, { kind, address }) => {
    const to = nameAt(address);
    const result = fate({ from, to, address, port: `${address.split(':')[1]}/${kind}` });
    const counter = counters
      .get(to)
      ?.find((one) => one.from === sourceOf(from) && one.protocol === kind && address.endsWith(`:${one.port}`));
    if (counter && result !== 'lost') counter.arrived += 1;
    if (counter && result === 'admitted') counter.admitted += 1;
    if (result === 'rejected') return 'refused';
    return result === 'admitted' && kind === 'tcp' ? 'open' : 'silent';
  };
  const calls = {
    'node.network': (name) => ({
      engine: HOSTS[name],
      wanted: { advertise: HOSTS[name], dataPath: dataPath?.(name) },
      interfaces: [{ name: 'eth0', address: sourceOf(name) }],
    }),
    'node.watch': (name, { from, ports }) => {
      if (name === cannotCount) return { why: 'iptables: table nat is incompatible' };
      counters.set(
        name,
        from.flatMap((one) => ports.map((port) => ({ from: one, ...port, arrived: 0, admitted: 0 }))),
      );
      return { why: null };
    },
    'node.try': (name, { tries }) => ({ outcomes: tries.map((one) => send(name, one)) }),
    'node.watched': (name) => ({ seen: counters.get(name) }),
  };
  const swarm = {
    cache: { network },
    machine: (name) => ({ name, driver, sshUser: 'root', privateIpv4: HOSTS[name], publicIpv4: null }),
    node: async (name, call, params) => calls[call](name, params),
  };

  const warnings = [];
  const ws = {
    signal: new AbortController().signal,
    recent: {},
    settings: async () => ({ top: {} }),
    tell: (_code, message) => warnings.push(message),
  };
  machineShell.mockReturnValue(async () => [...facts, 'end yes'].map((fact) => `belt: ${fact}\n`).join(''));
  const rows = nodes.map((name) => ({
    name,
    role: name.startsWith('m') ? 'manager' : 'worker',
    engine: 'docker',
    status: name === site.down ? 'down' : 'ready',
    labels: {},
  }));
  const error = (await probeOverlay(ws, swarm, { rows, names: ['w1'], timeoutMs: 0, repair })).get('w1');
  return { message: error?.message, next: error && formatHint(error.hint), warnings };
}

test.each([
  ['m1', '7946/tcp', 'dropped'],
  ['m1', '7946/tcp', 'rejected'],
  ['w1', '7946/udp', 'dropped'],
  ['w1', '4789/udp', 'rejected'],
])('names the firewall of %s if only %s is %s', async (closed, blocked, result) => {
  const fate = ({ to, port }) => (to === closed && port === blocked ? result : 'admitted');
  const { message, next } = await probe({ fate, facts: ['firewall ufw', 'restricted yes'] });
  expect(message).toContain(`cannot reach ${closed} on ${blocked} (the firewall of ${closed} blocks them)`);
  expect(next).toContain(`belt exec ${closed} -- 'ufw allow ${blocked}'`);
});

test("the command opens Docker's ports to no stranger", async () => {
  const fate = ({ to }) => (to === 'm1' ? 'dropped' : 'admitted');
  expect((await probe({ fate, facts: ['firewall ufw'] })).next).toMatch(/^belt network secure && /);
  expect((await probe({ fate, facts: ['firewall ufw'], network: 'mesh' })).next).toMatch(
    /^belt exec m1 -- 'ufw allow in on belt0';/,
  );
  expect((await probe({ fate, facts: ['routes 10.1.0.0/24'], driver: 'hetzner' })).next).toContain('-s 10.1.0.0/24');
});

test('opens the firewall of a machine that belt has created, and tests again', async () => {
  const closed = new Set(['m1']);
  const repair = async (names) => closed.delete(names[0]);
  const fate = ({ to }) => (closed.has(to) ? 'dropped' : 'admitted');
  expect((await probe({ fate, repair })).message).toContain('blocked');
  expect((await probe({ fate, repair, driver: 'hetzner' })).message).toBeUndefined();
});

test('passes with another node, and warns of the first', async () => {
  const { message, warnings } = await probe({
    nodes: ['m1', 'm2', 'w1'],
    fate: ({ to }) => (to === 'm1' ? 'dropped' : 'admitted'),
  });
  expect(message).toBeUndefined();
  expect(warnings).toEqual([expect.stringContaining('w1 cannot reach m1')]);
});

test('datagrams that were not counted have not passed', async () => {
  expect((await probe({ cannotCount: 'm1' })).message).toMatch(/^Failed to test .* w1: iptables: table nat/);
});

test('says that nothing was tested without another running node', async () => {
  expect((await probe({ down: 'm1' })).warnings).toEqual([expect.stringContaining('was not tested')]);
});

test('counts packets that come from another address than the advertised one', async () => {
  expect((await probe({ sourceOf: (name) => HOSTS[name].replace('10.1', '10.9') })).message).toBeUndefined();
});

test('sends overlay traffic to data_path_address', async () => {
  const dataPath = (name) => HOSTS[name].replace('10.1', '10.2');
  const { message } = await probe({ dataPath, fate: ({ address }) => (/^10\.2/.test(address) ? 'lost' : 'admitted') });
  expect(message).toContain('w1 cannot reach m1 on 4789/udp (the packets do not arrive)');
});
