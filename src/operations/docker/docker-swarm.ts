/** Supports manual docker commands by installing an engine, supplying a join token and updating the agents. */
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { MachineRecord } from '../../state/state.ts';
import { hostOf } from '../../net/addresses.ts';
import { plainShell } from '../../quote.ts';
import { remoteDocker, type SwarmLine } from '../../swarm/nodes/docker-line.ts';
import { initSwarm } from '../../swarm/nodes/form.ts';
import { needBootstrapped } from '../../swarm/client/operations.ts';
import { openPaths } from '../../workspace/network/network-plan.ts';
import { FIRST_BOOT_MS, RemoteAccess } from '../../workspace/remote-access.ts';
import { agentCache, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease, withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { admitNodes, reachableManagers, readIntent } from '../lifecycle/admit.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { admitJoiners, syncHostRules } from '../hosts/host-rules.ts';

/** Installs the agent and the engine on machines that have no docker command, and shows progress. */
export async function requireEngines(ws: Workspace, machines: readonly MachineRecord[]): Promise<void> {
  const cluster = ws.cluster();
  const access = new RemoteAccess(ws, cluster);
  const bootstrapped = new Set(agentCache(cluster.files).bootstrapped);
  const checks = await runAll(
    machines,
    async (machine, signal) => {
      // A new machine may boot for longer than the command would wait, and would then be found without an engine.
      await using connection = await access.connect(
        machine,
        signal,
        bootstrapped.has(machine.name) ? undefined : FIRST_BOOT_MS,
      );
      return (await connection.exec(plainShell('command -v docker'), { signal })).code === 0;
    },
    { limit: 50, signal: ws.signal, nameOf: ({ name }) => name },
  );
  await access.pinNewKeys();
  const missing = machines.filter((_, index) => {
    const one = checks[index];
    return one?.ok === true && !one.value;
  });
  if (missing.length === 0) return;
  ws.tell(
    'engine_missing',
    `Bootstrapping ${missing.map(({ name }) => name).join(', ')} first, because Docker Engine is not installed`,
  );
  await withSwarmAccess(ws, (access) =>
    ws.during('bootstrap', 'bootstrapping', missing.length, (report) => needBootstrapped(access, missing, report)),
  );
}

/** The worker token for a `swarm join` that lacks one, else null. Throws `usage` if the manager is not ours. */
export async function missingToken(
  ws: Workspace,
  access: RemoteAccess,
  command: SwarmLine | null,
): Promise<string | null> {
  if (command?.verb !== 'join' || command.flags.has('--token') || command.manager === null) return null;
  const host = hostOf(command.manager);
  const manager = Object.values(ws.cluster().state.machines).find(({ name, publicIpv4, privateIpv4 }) =>
    [name, publicIpv4, privateIpv4].includes(host),
  );
  if (manager === undefined)
    throw new BeltError('usage', `--token is required, because ${host} is not a machine of this cluster`, {
      hint: cmd`belt docker swarm join-token worker`,
    });
  await using connection = await access.connect(manager, ws.signal);
  const tokenCommand = remoteDocker(['swarm', 'join-token', '-q', 'worker'], { sudo: manager.sshUser !== 'root' });
  const result = await connection.exec(tokenCommand, { signal: ws.signal });
  if (result.code !== 0)
    throw new BeltError('engine', `Failed to get a join token from ${manager.name}: ${result.stderr.trim()}`, {
      machine: manager.name,
      hint: cmd`belt --host ${manager.name} docker swarm init`,
    });
  ws.tell('line_completed', `belt: added the worker join token of ${manager.name}`);
  // The login profile may have printed lines before the token.
  return result.stdout.trim().split('\n').at(-1) ?? '';
}

/** belt's rules on existing servers would block a manual swarm join. */
export async function admitManualJoin(
  ws: Workspace,
  command: SwarmLine | null,
  machines: readonly MachineRecord[],
): Promise<void> {
  const hasServers = machines.some(({ driver }) => usesOwnServers(driver));
  if (command?.verb !== 'join' || !hasServers || agentCache(ws.cluster().files).network !== 'private') return;
  throwFailure(await withLeasedSwarm(ws, (leased, swarm) => admitJoiners(leased, swarm, machines)));
}

/** Updates the agents after a manual swarm init or join. They adopt the roles that Docker assigned. */
export async function syncAgentsWithDocker(
  ws: Workspace,
  verb: SwarmLine['verb'] | undefined,
  machines: readonly MachineRecord[],
): Promise<void> {
  const [first] = machines;
  if (first === undefined || (verb !== 'init' && verb !== 'join')) return;
  await withLease(ws, (leased) => syncAgents(leased, verb, first, machines), { allowWithoutQuorum: true });
}

async function syncAgents(
  ws: Workspace,
  verb: 'init' | 'join',
  first: MachineRecord,
  machines: readonly MachineRecord[],
): Promise<void> {
  await withSwarmAccess(ws, (access, { store }) =>
    ws.during('join', 'adding agents to the swarm', machines.length, async (report) => {
      const { voters } = await access.swarm.survey();
      const names = machines.map(({ name }) => name);
      await openPaths(ws, store, verb === 'init' ? { managers: names } : { joining: names });
      // Docker has started the swarm at the server's own address.
      const own = usesOwnServers(first.driver) ? { ...access, cluster: { ...access.cluster, mesh: false } } : access;
      if (verb === 'init' && voters.length === 0) return void (await initSwarm(own, first, report));
      if (verb === 'init' || voters.length === 0)
        return ws.tell(
          'another_swarm',
          'This docker command refers to a different swarm than the one that belt manages. See belt swarm status.',
        );
      const [managers, intent] = await Promise.all([reachableManagers(access.swarm), readIntent(access.swarm)]);
      for (const outcome of await admitNodes(ws, access, { machines, role: 'worker', managers, intent }, report))
        if (!outcome.ok)
          ws.tell('agent_problem', `The agent on ${outcome.name} failed to join: ${outcome.error.message}`);
      await syncHostRules(ws, access.swarm);
    }),
  );
}
