/** Decides whether `belt swarm adopt` recreates a folder, and checks everything that this requires. Changes nothing. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { usesOwnServers } from '../../../machines/driver-traits.ts';
import { issuedAt } from '../../../certs/identity.ts';
import { BeltError, cmd } from '../../../errors.ts';
import type { Machine } from '../../../machines/machine.ts';
import { AGENT_PORT, ENGINE_PORT } from '../../../net/ports.ts';
import { AGENT_STATE } from '../../../planning/adoption/erasure.ts';
import { operatorAddress } from '../../../planning/network/reach.ts';
import { isAgentDown } from '../../../planning/nodes/liveness.ts';
import type { Step } from '../../../planning/steps/step.ts';
import { lookUpIpv4 } from '../../../ssh/lookup.ts';
import { readAdoption } from '../../../state/adoption.ts';
import { clusterExists, type ClusterFiles, clusterFiles, viewCluster } from '../../../state/cluster.ts';
import type { InspectedHost } from '../../../swarm/adoption/inspect-host.ts';
import { type ManagerAuthority, readManagerAuthority } from '../../../swarm/adoption/read-authority.ts';
import { readRoots } from '../../../workspace/cluster-credentials.ts';
import { stepOn } from '../../../workspace/propose.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { onHosts, type OwnLogin } from '../../hosts/host-shells.ts';
import { isHidden, probePort, requireTunnel, tunnelTo } from '../../hosts/routes.ts';
import { type ClusterRecords, readCluster } from './read-cluster.ts';

interface Entry {
  /** As the user wrote it. */
  readonly target: string;
  readonly login: OwnLogin;
  readonly facts: InspectedHost;
  /** `--node` */
  readonly logins: ReadonlyMap<string, string>;
}

/** Contains the CA key. */
export interface FolderRecovery extends Entry {
  readonly manager: ManagerAuthority;
  readonly machine: Machine;
  readonly records: ClusterRecords;
  readonly proxy: string | null;
  readonly steps: readonly Step[];
}

/** Whether a folder has every key, and its CA is at least as new as the host's. */
export const hasCurrentKeys = (files: ClusterFiles, { authority }: InspectedHost): boolean =>
  [files.caCertificate, files.caKey, files.sshKey, files.sshPublicKey].every(existsSync) &&
  readRoots(files).some((root) => issuedAt(root) >= issuedAt(authority));

/** Whether the host is a node of a cluster that the selected folder cannot fully operate. */
export function requiresRecovery(ws: WorkspaceView, facts: InspectedHost): boolean {
  if (facts.cluster === null || !facts.isBeltNode) return false;
  if (!clusterExists(ws.home, ws.clusterName)) return true;

  const { files, state } = ws.cluster();
  return state.cluster.id !== facts.cluster || readAdoption(files).isRecovering || !hasCurrentKeys(files, facts);
}

function requireFreeName(ws: WorkspaceView, { config: { clusterName, clusterId } }: ManagerAuthority, target: string) {
  const requested = ws.choice.cluster || ws.ports.env['BELT_CLUSTER'] || clusterName;
  const { folder } = clusterFiles(ws.home, clusterName);
  if (requested !== clusterName)
    throw new BeltError('refused', `${target} belongs to cluster ${clusterName}, not to ${requested}`, {
      hint: cmd`belt --cluster ${clusterName} swarm adopt ${target} --dry-run`,
    });

  const isSame = clusterExists(ws.home, clusterName) && viewCluster(ws.home, clusterName).cluster.id === clusterId;
  if (existsSync(folder) && !isSame)
    throw new BeltError('refused', `${folder} is damaged, or belongs to another cluster than ${target}`, {
      hint: {
        commands: [cmd`mv ${folder} ${path.join(path.dirname(folder), `_${clusterName}`)}`],
        text: 'Move that folder aside, or run the command in another project. Nothing was changed.',
      },
    });
}

/** The `ssh_proxy` of the new folder. The lost folder's value was a preference of its computer. */
export async function chooseProxy(
  ws: WorkspaceView,
  { target, login }: Entry,
  machine: Machine,
  { machines, nodes, isTunneled }: ClusterRecords & { readonly isTunneled: boolean },
): Promise<string | null> {
  const canTunnel = ({ driver, publicIpv4 }: Machine): boolean => usesOwnServers(driver) || publicIpv4 === null;
  const isFiltered = async (one: Machine): Promise<boolean> =>
    (await probePort(ws, operatorAddress(one) ?? one.name, AGENT_PORT)) === 'filtered';

  if (isTunneled && !canTunnel(machine) && (await isFiltered(machine)))
    throw new BeltError('refused', `This computer cannot reach the agent on ${machine.name}. Nothing was changed.`, {
      machine: machine.name,
      hint: {
        rerun: true,
        text: `In your cloud's console, allow this address to reach ports 22, ${ENGINE_PORT} and ${AGENT_PORT} of every machine.`,
      },
    });

  if (canTunnel(machine) && (isTunneled || (await isFiltered(machine)))) {
    const isRecorded = login.hops.length === 1 && (await lookUpIpv4(login.host.host)) === operatorAddress(machine);
    const host = { ...login.host, user: machine.sshUser, host: operatorAddress(machine) ?? '' };
    return tunnelTo(target, isRecorded ? { ...login, host } : login);
  }

  // A machine that is off times out like one behind a firewall. The rerun that it requires probes it again.
  const down = new Set(nodes.filter(isAgentDown).map(({ name }) => name));
  const isOff = async (one: Machine): Promise<boolean> =>
    down.has(one.name) && (await probePort(ws, operatorAddress(one) ?? one.name, one.sshPort)) !== 'open';
  const requiresTunnel = async (one: Machine): Promise<boolean> => !(await isOff(one)) && isFiltered(one);

  const others = machines.map((one) => one.machine).filter(canTunnel);
  return (await onHosts(ws, others, requiresTunnel)).some((one) => one.ok && one.value) ? machine.name : null;
}

/** Throws `refused` unless the host is a manager that this computer can work with. */
export async function planRecovery(ws: WorkspaceView, entry: Entry): Promise<FolderRecovery> {
  const { target, login, logins } = entry;
  const manager = await readManagerAuthority(login.shell, target);
  if (manager === null)
    throw new BeltError('refused', `${target} is a worker, not a manager. Nothing was changed.`, {
      hint: {
        commands: [cmd`belt swarm adopt --help`],
        text: "Specify a manager. Only managers have the keys that recreate a cluster's folder.",
      },
    });
  requireFreeName(ws, manager, target);

  const isTunneled = await isHidden(ws, login);
  if (isTunneled) await requireTunnel(ws, login.hops);
  const records = await readCluster(ws, manager, login, { isTunneled });

  const { machine: name, clusterName } = manager.config;
  const machine = records.machines.find((one) => one.machine.name === name)?.machine;
  if (machine === undefined)
    throw new BeltError('refused', `Cluster ${clusterName} has not stored its machines on the managers`, {
      hint: `Use belt backup restore --folder-only, or pass --replace-agents, which erases ${AGENT_STATE}.`,
    });
  const names = records.machines.map((one) => one.machine.name);
  const unknown = [...logins.keys()].filter((one) => !names.includes(one));
  if (unknown.length > 0) throw new BeltError('usage', `--node: the cluster has no machine ${unknown.join(', ')}`);

  const proxy = await chooseProxy(ws, entry, machine, { ...records, isTunneled });
  if (proxy !== null && !isTunneled) await requireTunnel(ws, login.hops);

  const steps = [
    ...stepOn('copy', [name], `recreate the folder of cluster ${clusterName} with this manager's CA key`),
    ...stepOn('setup', names, 'authorize a new SSH key'),
  ];
  return { ...entry, manager, machine, records, proxy, steps };
}
