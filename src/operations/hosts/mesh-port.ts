/** Checks that the mesh's UDP port reaches existing servers, whose firewalls belt does not manage. */
import { randomBytes } from 'node:crypto';

import { within } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import type { Machine } from '../../machines/machine.ts';
import { MESH_PORT } from '../../net/ports.ts';
import { meshProbes, nodePorts } from '../../planning/network/join-ports.ts';
import { compressNames } from '../../range/compress.ts';
import { type HostShell, inspectHost } from '../../swarm/adoption/inspect-host.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { serversAmong } from './host-rules.ts';
import { machineShell, type OwnLogin, onHosts } from './host-shells.ts';
import { allOf, commandOn, openingCommand } from './opening-commands.ts';

export interface MeshPortCheck {
  /** A node that exchanges datagrams with each of the others. */
  readonly hub: Machine;
  readonly others: readonly Machine[];
  /** The user's logins on servers that lack the cluster's key, by machine name. */
  readonly logins?: ReadonlyMap<string, OwnLogin>;
}

interface ClosedMeshPorts {
  /** The servers that no datagram has reached. */
  readonly silent: readonly Machine[];
  /** The servers on which another program has the port. */
  readonly taken: readonly Machine[];
}

const PORT = `${MESH_PORT}/udp`;
/** A firewall that blocks the mesh's port usually blocks the others too, so the advice opens them all. */
const NODE_PORTS = nodePorts({ mesh: true, dataPathPort: null });
const SCRIPT_MS = 30_000;

const shellOf = (ws: WorkspaceView, { logins }: MeshPortCheck, machine: Machine): HostShell =>
  logins?.get(machine.name)?.shell ?? machineShell(ws, machine, within(SCRIPT_MS, ws.signal));

/** A machine that cannot be asked proves nothing, and is left out. */
async function findClosed(ws: WorkspaceView, check: MeshPortCheck): Promise<ClosedMeshPorts> {
  const servers = await serversAmong(ws, [check.hub, ...check.others]);
  const probes = meshProbes(check.hub, check.others, networkSettings(await ws.settings()).peerings);
  const id = randomBytes(4).toString('hex');

  const run = async (action: string, machines: readonly Machine[], targetsOf = (_from: Machine) => '') => {
    const outcomes = await onHosts(ws, machines, (machine) => {
      const variables = { action, port: MESH_PORT, id, targets: targetsOf(machine) };
      return shellOf(ws, check, machine)(renderShell('firewall/mesh-port.sh', variables), 'root');
    });
    return (answer: string): Machine[] =>
      machines.filter((_, at) => outcomes[at]?.ok === true && outcomes[at].value.includes(`belt: ${answer}`));
  };

  const started = await run('listen', servers);
  const listening = new Set(started('listening'));

  const bySender = Map.groupBy(
    probes.filter(({ to }) => listening.has(to)),
    ({ from }) => from,
  );
  const hostsOf = (from: Machine): string => (bySender.get(from) ?? []).map(({ host }) => host).join(' ');
  const senders = (await run('send', [...bySender.keys()], hostsOf))('sent');
  const probed = new Set(senders.flatMap((from) => bySender.get(from) ?? []).map(({ to }) => to));

  const silent = (await run('read', [...listening]))('silent');
  return { silent: silent.filter((server) => probed.has(server)), taken: started('taken') };
}

const namesOf = (machines: readonly Machine[]): string => compressNames(machines.map(({ name }) => name));

async function refusal(
  ws: WorkspaceView,
  check: MeshPortCheck,
  { silent, taken }: ClosedMeshPorts,
): Promise<BeltError> {
  const otherwise = 'To leave the traffic unencrypted instead, set network: private.';
  if (taken.length > 0)
    return new BeltError('refused', `The mesh requires ${PORT}, which another program uses on ${namesOf(taken)}`, {
      hint: {
        commands: allOf(
          taken.map((one) => commandOn(one, [`ss -ulpn sport = ${MESH_PORT}`], check.logins?.get(one.name))),
        ),
        text: `Move that program to another port, and rerun the command. ${otherwise}`,
      },
    });

  const inspected = await onHosts(ws, silent, (server) => inspectHost(shellOf(ws, check, server)));
  const commands = silent.flatMap((server, at) => {
    const firewall = inspected[at]?.ok === true ? inspected[at].value.firewall : null;
    const opening = { firewall, ports: NODE_PORTS, usesMesh: true, login: check.logins?.get(server.name) };
    return firewall === null ? [] : [openingCommand(server, opening)];
  });
  return new BeltError(
    'refused',
    `The mesh requires ${PORT}, but no other node reaches that port on ${namesOf(silent)}`,
    {
      hint: {
        commands: allOf(commands),
        text: `Open ${NODE_PORTS.join(', ')} in the servers' own firewalls and in your provider's, and rerun the command. ${otherwise}`,
      },
    },
  );
}

/** Returns the error of each of the `others` that cannot use the mesh. A closed port on the hub concerns all of them. */
export async function findMeshRefusals(ws: WorkspaceView, check: MeshPortCheck): Promise<Map<string, BeltError>> {
  const closed = await findClosed(ws, check);
  const all = new Set([...closed.silent, ...closed.taken]);
  if (all.size === 0) return new Map();

  const error = await refusal(ws, check, closed);
  const refused = all.has(check.hub) ? [check.hub, ...check.others] : [...all];
  return new Map(refused.map(({ name }) => [name, error]));
}

/** Throws `refused` if one of the servers cannot use the mesh. */
export async function requireMeshPort(ws: WorkspaceView, check: MeshPortCheck): Promise<void> {
  if ((await serversAmong(ws, [check.hub, ...check.others])).length === 0) return;

  const [error] = (await findMeshRefusals(ws, check)).values();
  if (error !== undefined) throw error;
}
