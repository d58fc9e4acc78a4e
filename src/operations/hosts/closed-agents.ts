/** Explains a failed connection to an agent that runs behind its machine's own firewall. */
import { existsSync } from 'node:fs';

import { BeltError } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { firewallName } from '../../net/host-firewall.ts';
import { AGENT_PORT, ENGINE_PORT } from '../../net/ports.ts';
import { mayAdmit } from '../../planning/network/firewall-rules.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { compressNames } from '../../range/compress.ts';
import { probeSsh } from '../../ssh/dial.ts';
import type { InspectedHost } from '../../swarm/adoption/inspect-host.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { inspectAll, onHosts } from './host-shells.ts';
import { remediesFor } from './open-firewalls.ts';
import { allOf } from './opening-commands.ts';

const READ_MAX = 10;
/** Most unreachable machines are down, and must not delay the error by more than the first of these, ms. */
const TIMEOUT_MS = { connect: 1_000, read: 15_000 } as const;
const PORTS = [`${ENGINE_PORT}/tcp`, `${AGENT_PORT}/tcp`];

/** Pure. */
export function blocksAgent({ isAgentRunning, firewall, namesAgentPort, rules }: InspectedHost): boolean {
  if (!isAgentRunning) return false;
  if (firewall !== null && !namesAgentPort) return true;
  // belt's policy for firewalld is in no zone.
  return firewall !== 'firewalld' && !mayAdmit(rules, `${AGENT_PORT}/tcp`, 'ipv4');
}

async function acceptsSsh({ signal }: WorkspaceView, machine: Machine): Promise<boolean> {
  try {
    const options = { signal, connectMs: TIMEOUT_MS.connect };
    (await probeSsh(operatorAddress(machine) ?? machine.name, machine.sshPort, options)).destroy();
    return true;
  } catch {
    return false;
  }
}

async function runningAmong(ws: WorkspaceView, names: readonly string[]): Promise<Machine[]> {
  const { files, state } = ws.cluster();
  if (!existsSync(files.sshKey)) return [];

  const machines = names
    .flatMap((name) => state.machines[name] ?? [])
    .filter(({ driver, status }) => driver !== 'local' && status === 'active')
    .slice(0, READ_MAX);
  if (machines.length === 0 || (await ws.settings()).top.ssh_proxy !== undefined) return machines;

  const accepted = await onHosts(ws, machines, (machine) => acceptsSsh(ws, machine));
  return machines.filter((_, at) => accepted[at]?.ok === true && accepted[at].value);
}

/** Logs in to the machines whose agents did not accept a connection. Null if no firewall of theirs is the cause. */
export async function findClosedAgents(ws: WorkspaceView, names: readonly string[]): Promise<BeltError | null> {
  const machines = await runningAmong(ws, names);
  const outcomes = await inspectAll(ws, machines, TIMEOUT_MS.read, { rules: true });
  const found = outcomes.flatMap((one, at) =>
    one.ok && blocksAgent(one.value) ? { machine: machines[at] as Machine, host: one.value } : [],
  );
  if (found.length === 0) return null;

  const kinds = new Set(found.map(({ host }) => firewallName(host.firewall ?? 'iptables')));
  const range = compressNames(found.map(({ machine }) => machine.name));
  const commands = remediesFor(
    found.map(({ machine }) => ({ machine, ports: PORTS, blocksMesh: false })),
    found.map(({ host }) => host),
  );
  return new BeltError('unreachable', `The firewall of ${range} (${[...kinds].join(', ')}) blocks ${AGENT_PORT}/tcp`, {
    hint: { commands: allOf(commands), text: 'Open the port, and rerun the command.', verbatim: true },
  });
}
