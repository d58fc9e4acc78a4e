/** Records invited machines as `generic` hosts, and joins them as workers over SSH. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { within } from '../../concurrency/clock.ts';
import { asBeltError } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Applicant } from '../../planning/invitations/invitation.ts';
import { describeClosed, plannedMachine } from '../../planning/network/join-ports.ts';
import { destroyMachines } from '../../provision/bulk.ts';
import { record } from '../../state/machine-records.ts';
import type { ClusterState } from '../../state/state.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { type Invitations, readInvitations, updateInvitations } from '../../swarm/records/invitations.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { redactorOf } from '../controller/controller-secret.ts';
import {
  findClosedPorts,
  isInOtherNetwork,
  portsBetweenNodes,
  questionFor,
  readManagers,
} from '../hosts/check-ports.ts';
import { inspectAll } from '../hosts/host-shells.ts';
import { whyTaken } from '../hosts/new-hosts.ts';
import { clearExistingHosts } from '../hosts/uninstall-hosts.ts';
import { joinSwarm } from '../nodes/join-swarm.ts';
import { networkDecision } from '../../workspace/network/network-decision.ts';

type State = Pick<Readonly<ClusterState>, 'machines'>;
/** Why machines have failed, by name. */
type Failures = Map<string, string>;

/** The longest time for which invited machines can hold the cluster's lease at once. */
const JOIN_MS = 900_000;
const BATCH_MAX = 100;
const ERROR_MAX = 300;

/** A simulated machine exists only as a machine of the `local` driver, so it keeps its record and its name. */
export const simulatedMachine = ({ machines }: State, address: string): Machine | undefined =>
  Object.values(machines).find(({ driver, publicIpv4 }) => driver === 'local' && publicIpv4 === address);

/** The names of the real machines, by address. */
export function addressOwners({ machines }: State): Map<string, string> {
  const owners = new Map<string, string>();
  for (const { name, driver, publicIpv4, privateIpv4 } of Object.values(machines))
    for (const address of [publicIpv4, privateIpv4])
      if (address !== null && driver !== 'local') owners.set(address, name);
  return owners;
}

export const joiningIn = ({ invitations }: Invitations): Applicant[] =>
  invitations.flatMap(({ machines }) => machines.filter(({ status }) => status === 'joining'));

function machineOf(ws: Workspace, { name, address, port, user, hostKey }: Applicant, network: string): Machine {
  const { cluster, clusterId } = ws.cluster().tag;
  return {
    ...plannedMachine({ name, address, port, user, host_key: hostKey }, address, network),
    createdAt: new Date(ws.ports.now()).toISOString(),
    tags: { 'belt.cluster': cluster, 'belt.cluster-id': clusterId, 'belt.order': 'invitation' },
  };
}

/** Returns the machines that are free to join and reach the managers. One in another private network gets its own. */
async function checkMachines(
  ws: Workspace,
  swarm: Swarm,
  fresh: readonly Machine[],
  failures: Failures,
): Promise<Machine[]> {
  if (fresh.length === 0) return [];
  const managers = await readManagers(ws, swarm);
  const outcomes = await inspectAll(ws, fresh, undefined, questionFor(managers));
  const newcomers = fresh.flatMap((machine, at): Machine[] => {
    const one = outcomes[at] as (typeof outcomes)[number];
    const why = one.ok ? whyTaken(one.value, ws.cluster().tag.clusterId) : null;
    if (!one.ok) failures.set(one.name, one.error.message);
    else if (why !== null) failures.set(one.name, `The machine ${why}`);
    else if (managers.isMesh && isInOtherNetwork(one.value)) return [{ ...machine, network: `generic:${one.name}` }];
    return failures.has(machine.name) ? [] : [machine];
  });

  const { nodes: rows } = await swarm.cluster('cluster.nodes', {});
  const nodes = rows.flatMap(({ name }) => swarm.machine(name) ?? []);
  for (const machine of newcomers) {
    const current = managers.isMesh ? 'mesh' : 'private';
    const { migrates, why } = await networkDecision(ws, { current, nodes, joiners: [machine] });
    if (migrates)
      failures.set(machine.name, `The swarm requires the mesh, because ${why}. Run belt network migrate mesh.`);
  }

  const check = { ...managers, newcomers, areManagers: false, usesMesh: managers.isMesh };
  const { closed } = await findClosedPorts(ws, check);
  const ports = await portsBetweenNodes(ws, check);
  for (const machine of newcomers) {
    const [first] = describeClosed(closed.filter(({ from, to }) => from === machine || to === machine));
    if (first !== undefined && !failures.has(machine.name))
      failures.set(machine.name, `${first}. Open ${ports.join(', ')} between all nodes.`);
  }
  return newcomers.filter(({ name }) => !failures.has(name));
}

/** Records the machines that are free to join. Those of an interrupted run are recorded already. */
async function recordApplicants(
  ws: Workspace,
  swarm: Swarm,
  applicants: readonly Applicant[],
  failures: Failures,
): Promise<void> {
  const { state } = ws.cluster();
  const network = String((await ws.driverOptions('generic', await ws.settings()))['network']);
  const owners = addressOwners(state);
  const fresh: Machine[] = [];
  for (const applicant of applicants) {
    const { name, address } = applicant;
    if ((owners.get(address) ?? simulatedMachine(state, address)?.name) === name) continue;
    if (owners.has(address) || name in state.machines) failures.set(name, 'Another machine has its name or address');
    else fresh.push(machineOf(ws, applicant, network));
    if (!owners.has(address)) owners.set(address, name);
  }

  const checked = await checkMachines(ws, swarm, fresh, failures);
  await ws.change(({ store }) =>
    store.change((changed) => {
      for (const machine of checked) record(changed, machine);
    }),
  );
  await ws.choice.share?.('machines');
}

/** Joins the machines that are not nodes yet, and releases the hosts that fail. */
async function joinRecorded(ws: Workspace, swarm: Swarm, all: readonly string[], failures: Failures): Promise<void> {
  const outsiders = async (): Promise<string[]> => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    return all.filter((name) => !nodes.some((node) => node.name === name));
  };
  const names = await outsiders();
  if (names.length === 0) return;

  const bounded = ws.with({}, { signal: within(JOIN_MS, ws.signal) });
  const by = ws.ports.env['BELT_CONTROLLER'] ?? '';
  try {
    for (const one of await joinSwarm(bounded, { by, names, role: 'worker', why: 'invited' }))
      if (!one.ok) failures.set(one.name, one.error.message);
  } catch (error) {
    ws.signal.throwIfAborted();
    for (const name of await outsiders())
      failures.set(name, bounded.signal.aborted ? 'Timed out' : asBeltError(error).message);
  }

  const { machines } = ws.cluster().state;
  const hosts = (await outsiders())
    .flatMap((name) => machines[name] ?? [])
    .filter(({ driver }) => usesOwnServers(driver));
  if (hosts.length === 0) return;
  await clearExistingHosts(
    ws,
    hosts.map(({ name }) => name),
  );
  await ws.change(({ store }) => destroyMachines(store, hosts, ws));
}

/** Joins one batch of approved machines under the lease, and stores the results. Safe to repeat after a crash. */
export function joinApplicants(unleased: Workspace): Promise<void> {
  return withLeasedSwarm(unleased, async (ws, swarm) => {
    const applicants = joiningIn(await readInvitations(swarm)).slice(0, BATCH_MAX);
    const names = applicants.map(({ name }) => name);
    const failures: Failures = new Map();
    await recordApplicants(ws, swarm, applicants, failures);
    await joinRecorded(
      ws.with({}),
      swarm,
      names.filter((name) => !failures.has(name)),
      failures,
    );
    await ws.choice.share?.('machines');

    const redact = redactorOf(ws);
    const finish = (one: Applicant, changedAt: number): Applicant => {
      if (!names.includes(one.name)) return one;
      const why = failures.get(one.name);
      if (why === undefined) return { ...one, status: 'joined', changedAt };
      return { ...one, status: 'failed', error: redact(why).slice(0, ERROR_MAX), changedAt };
    };
    await updateInvitations(swarm, ws.signal, (all, now) =>
      all.map((invitation) => ({ ...invitation, machines: invitation.machines.map((one) => finish(one, now)) })),
    );
  });
}
