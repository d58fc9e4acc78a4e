/** belt 0.5.0 recorded a single server behind NAT without its own address. Servers in its network require that. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { configData } from '../../config/config-file.ts';
import { readUserText, writeUserText } from '../../files/user-text.ts';
import { editYaml, valueAt } from '../../input/yaml-edit.ts';
import type { Machine } from '../../machines/machine.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { SSH_PORT } from '../../net/ports.ts';
import { type HostEntry, hostEntry } from '../../planning/adoption/host-entry.ts';
import { addressBehindNat } from '../../planning/network/reach.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import { recordNodeAddresses } from '../../swarm/network/update-endpoints.ts';
import { requestKeys } from '../../workspace/facts/publish.ts';
import { agentCache, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findUpward, onDeclared } from '../declaration/declared.ts';
import { configure, listedHosts } from '../hosts/host-list.ts';
import { inspectAll } from '../hosts/host-shells.ts';

const AGENT_CONFIGURATION = ['configuration', 'certificate', 'start'];

/**
 * Records the private address, and gives it to a running agent. Docker keeps the address that it advertises. Several
 * servers stay as they are: they work over their public addresses, and may be in different private networks.
 */
export async function repairAddresses(ws: Workspace): Promise<void> {
  const [machine, ...others] = Object.values(ws.cluster().state.machines);
  if (machine === undefined || !usesOwnServers(machine.driver) || others.length > 0 || ws.choice.dryRun) return;
  if (machine.privateIpv4 !== null || machine.publicIpv4 === null) return;

  const [inspected] = await inspectAll(ws, [machine]);
  const own = inspected?.ok ? addressBehindNat(machine.publicIpv4, inspected.value) : undefined;
  if (own === undefined) return;

  await listAddress(ws, machine, own);
  await withLease(ws.with({}), (leased) => recordAddress(leased, { ...machine, privateIpv4: own }), {
    allowWithoutQuorum: true,
  });
  ws.tell('host_moved', `${machine.name} is behind NAT. Recorded its private address ${own}.`);
}

/** Updates `generic.hosts` in the configuration, and in the cluster file if that lists the hosts. */
async function listAddress(ws: Workspace, { id, name }: Machine, own: string): Promise<void> {
  const isHost = ({ address, port = SSH_PORT, ...entry }: HostEntry): boolean =>
    entry.name === name || joinHostPort(address, port) === id;
  const repaired = (hosts: readonly HostEntry[]): HostEntry[] =>
    hosts.map((one) => (isHost(one) ? hostEntry({ ...one, name, private_address: own }) : one));

  const file = findUpward(ws.ports.cwd);
  const declared = onDeclared(ws, true);
  const isDeclared =
    declared.clusterName === ws.clusterName &&
    declared.choice.declared !== undefined &&
    valueAt(configData(declared.choice.declared), ['generic', 'hosts']) !== undefined;
  const inFile = isDeclared ? repaired(await listedHosts(declared)) : null;

  await configure(ws, { 'generic.hosts': repaired(await listedHosts(ws)) });
  await requestKeys(ws, ['generic.hosts']);
  if (file !== null && inFile !== null) writeUserText(file, editYaml(readUserText(file), ['generic', 'hosts'], inFile));
}

/** The machine's record is written last, so that a rerun repeats an interrupted repair. */
function recordAddress(ws: Workspace, machine: Machine): Promise<void> {
  return withSwarmAccess(ws, async (access, { store, files }) => {
    if (agentCache(files).managers.length > 0) {
      throwFailure(await bootstrapAll(access, [machine], { only: AGENT_CONFIGURATION }, () => undefined));
      await recordNodeAddresses(access, [machine]);
    }
    await store.change(({ machines }) => {
      const record = machines[machine.name];
      if (record !== undefined) record.privateIpv4 = machine.privateIpv4;
    });
  });
}
