import { ROOT, files, writeFile } from './runtime/files.ts';
import { nodeOn } from './world/agents.ts';
import { rackServer } from './world/hosts.ts';
import { clock } from './runtime/clock.ts';

const FIRST_SERVERS = ['mg0', 'node1', 'node2'];

export const serversFile = ({ keys = '' }) => `cluster: servers
driver: generic
${keys}generic:
  hosts: ${JSON.stringify(FIRST_SERVERS.map((name, at) => ({ name, address: `10.0.0.${at + 1}` })))}
groups:
  managers: { role: manager, topology: 1/1, regions: generic, size: any, names: mg0 }
  workers: { count: 2, regions: generic, size: any, names: 'node[1:2]' }
`;

export function rackFirstServers(world) {
  for (const name of FIRST_SERVERS) rackServer(world, name).hasKey = true;
}

export const newServer = (world, prefix) => rackServer(world, `${prefix}${world.state.addresses + 1}`);
const addressesOf = (servers) => servers.map(({ listed }) => listed.privateIpv4).join(' ');

/** Runs a command with faults. Once they have ended, one rerun must succeed. */
export async function finish(simulation, belt, faults = []) {
  const first = await simulation.step({ belt, during: faults, exit: faults.length === 0 ? 0 : undefined });
  await simulation.rebooted;
  return first.exit === 0 ? first : simulation.step({ belt, exit: 0 });
}

/** The cluster file must describe the nodes, or the next `apply` would remove or look for servers. */
async function checkMembers(simulation, servers, roleAt) {
  const { world, ledger } = simulation;
  for (const [at, server] of servers.entries())
    if (nodeOn(world, server)?.role !== roleAt(at)) ledger.fail('membership', `${server.name} is not a ${roleAt(at)}`);

  const nodes = world.machines.filter((one) => one.isServer && nodeOn(world, one));
  const members = addressesOf(nodes).split(' ').sort().join();
  for (const { name, hostRules } of nodes.filter((one) => one.isOn))
    if (hostRules?.members.toSorted().join() !== members)
      ledger.fail('membership', `The firewall of ${name} admits ${hostRules?.members}, but the nodes are ${members}`);

  const listed = files.get(`${ROOT}/alice/shop/belt.cluster.yml`)?.text.match(/[\d.]+/g) ?? [];
  const absent = servers.find((server) => !listed.includes(addressesOf([server])));
  if (absent) ledger.fail('membership', `The cluster file lacks the address of ${absent.name}`);
  if (ledger.violation) return;

  const { stdout, output } = await simulation.step({ belt: 'plan --json' });
  const { steps } = JSON.parse(stdout || '{}');
  if (steps?.length !== 0)
    ledger.fail('membership', `The cluster differs from its file: ${JSON.stringify(steps) ?? output}`);
}

export const SERVER_EVENTS = {
  /** Without a node, it hits the newest server. */
  'reboot-server': (simulation, { machine = simulation.world.machines.at(-1) }) => {
    const { world } = simulation;
    world.setPower(machine, false);
    if (simulation.controller?.manager === machine) simulation.controller.end();
    clock.after(40_000, () => world.setPower(machine, true));
    simulation.rebooted = clock.sleep(60_000);
  },
  'flush-rules': ({ world }, { name }) => Object.assign(world.named(name), { hostRules: null }),
  'expect-rules': ({ world, ledger }, { names, members }) => {
    for (const name of names) {
      const found = world.named(name).hostRules?.members.join(' ');
      if (found !== members) ledger.fail('membership', `The firewall of ${name} admits ${found}, not ${members}`);
    }
  },
  /** A real controller replaces its config.yml with the installation's before each check. */
  'configure-as-controller': ({ world }, { operator }) => {
    const { config } = JSON.parse(world.belt.notes.controller.text);
    writeFile(`${ROOT}/${operator}/shop/.belt/servers/config.yml`, config);
  },
  'expect-open-ssh': ({ world, ledger }) => {
    for (const { name, hostRules } of world.machines)
      if (hostRules.ports.some((port) => /^(22|2376|2378)\//.test(port)))
        ledger.fail('membership', `The firewall of ${name} filters ${hostRules.ports}`);
  },
  'rack-servers': ({ world }, { count }) => Array.from({ length: count }, () => newServer(world, 'new')),
  'publish-security-update': ({ world }, { names }) => Object.assign(world, { unpatched: names }),
  'add-servers': async (simulation, { role, count, faults }) => {
    const { world } = simulation;
    const isManager = role === 'manager';
    if (isManager && world.managers.length > 3) return;

    const servers = Array.from({ length: count }, () => newServer(world, isManager ? 'mg' : 'node'));
    await finish(
      simulation,
      `swarm add ${addressesOf(servers)} ${isManager ? '--manager' : '--group workers'}`,
      faults,
    );
    await checkMembers(simulation, servers, () => role);
  },
  'add-offline-server': async (simulation) => {
    const { world, ledger } = simulation;
    const server = Object.assign(newServer(world, 'offline'), { isOffline: true });
    const belt = `swarm add ${addressesOf([server])} --group workers`;
    await simulation.step({ belt, exit: 1, prints: ['Install libatomic1 for Debian', 'next: belt swarm add'] });
    if (server.hasKey || server.hasAgent) ledger.fail('membership', 'belt changed a server that cannot join');
    world.destroy(server);
  },
  'add-foreign-server': async (simulation) => {
    const { world, ledger } = simulation;
    const server = Object.assign(newServer(world, 'other'), { dockerId: world.id() });
    await simulation.step({ belt: `swarm add ${addressesOf([server])} --group workers` });
    if (server.hasKey || server.hasAgent) ledger.fail('membership', 'belt changed a server of another swarm');
    world.destroy(server);
  },
  /** Backs up, loses every server, and restores on as many managers and up to `workers` workers. */
  'restore-onto': async (simulation, { workers, keepsFolder, faults }) => {
    const { world } = simulation;
    const managers = world.managers.length;
    const length = Math.min(world.belt.nodes.length, managers + workers);
    await simulation.step({ belt: 'backup create --to @bucket', exit: 0 });
    await simulation.step({ do: 'lose-machines', keepsFolder });
    if (!keepsFolder) for (const file of files.keys()) if (/\/alice\/(\.|shop\/)/.test(file)) files.delete(file);
    for (const invitation of simulation.invitations) invitation.isRevoked = true;

    const servers = Array.from({ length }, () => newServer(world, 'new'));
    const belt = `backup restore latest --from @bucket --identity @key --timeout 30s --allow-data-loss --onto ${addressesOf(servers)}`;
    await finish(simulation, belt, faults);
    await checkMembers(simulation, servers, (at) => (at < managers ? 'manager' : 'worker'));
  },
};
