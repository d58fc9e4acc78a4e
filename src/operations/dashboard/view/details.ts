/** The facts, commands and history on the page of a node or service. Pure. */
import { cmd } from '../../../errors.ts';
import { type Command, formatCommand } from '../../../hint.ts';
import type { Machine } from '../../../machines/machine.ts';
import { diskPercent, type NodeUsage } from '../../../planning/metrics/usage.ts';
import type { NodeRow } from '../../../schemas/shapes.ts';
import { priceKey } from '../cluster/prices.ts';
import type { Observed } from '../cluster/watcher.ts';
import type { Details, Subject } from '../model.ts';
import { formatBytes } from '../../../range/bytes.ts';

/** `subject`: null for the whole cluster. */
export function detailsOf(observed: Observed, subject: Subject | null): Details {
  const history = observed.usage?.history(subject) ?? [];
  if (subject?.kind === 'node') return { ...nodeDetails(observed, subject.name), history };
  if (subject?.kind === 'service') return { ...serviceDetails(observed, subject.name), history };
  const nodes = [...(observed.usage?.nodes.values() ?? [])];
  const memoryTotalBytes = nodes.reduce((total, node) => total + node.memoryTotalBytes, 0) || null;
  return { facts: [], commands: [], history, memoryTotalBytes };
}

function nodeDetails(
  { machines, nodes, managers, usage, prices, hostnames }: Observed,
  name: string,
): Omit<Details, 'history'> {
  const machine = machines !== null && Object.hasOwn(machines.machines, name) ? machines.machines[name] : undefined;
  const row = nodes?.nodes.find((node) => node.name === name);
  const load = usage?.nodes.get(name);
  const price = machine && prices?.get(priceKey(machine));
  return {
    facts: known({
      'Host name': hostnames?.get(row?.dockerId ?? ''),
      Size: machine && `${machine.size}${machine.spot ? ' (spot)' : ''}`,
      'Price per hour': price ? price.toFixed(4) : null,
      CPUs: load?.cpus.toString(),
      Memory: load && `${formatBytes(load.memoryBytes)} of ${formatBytes(load.memoryTotalBytes)}`,
      Disk: load && describeDisk(load),
      'Public address': machine?.publicIpv4,
      'Private address': machine?.privateIpv4,
      'Mesh address': row?.nodeAddress,
      'Docker Engine': managers?.status?.engines?.versions.find(({ names }) => names.includes(name))?.version,
      Agent: row?.agentVersion,
      Joined: row && `${row.joinedAt.slice(0, 16).replace('T', ' ')} UTC`,
      'Load unavailable': usage?.failures.get(name)?.message,
    }),
    commands: lines({ ...machineCommands(name, machine), ...swarmCommands(row) }),
    memoryTotalBytes: load?.memoryTotalBytes ?? null,
  };
}

function describeDisk(load: NodeUsage): string {
  const used = `${formatBytes(load.diskBytes)} of ${formatBytes(load.diskTotalBytes)}`;
  return `${used} (${diskPercent(load)}%), ${formatBytes(load.diskFreeBytes)} available`;
}

function machineCommands(name: string, machine: Machine | undefined): Record<string, Command> {
  if (machine?.status === 'off') return { 'Start the machine': cmd`belt start ${name}` };
  return { 'Open a shell': cmd`belt ssh ${name}`, "Read the agent's log": cmd`belt logs ${name}` };
}

/** None for a machine that the managers have not listed as a node. */
function swarmCommands(row: NodeRow | undefined): Record<string, Command> {
  if (row === undefined) return {};
  if (row.availability !== 'active') return { 'Accept tasks again': cmd`belt swarm activate ${row.name}` };
  return { 'Preview a drain': cmd`belt swarm drain ${row.name} --dry-run` };
}

function serviceDetails({ services }: Observed, name: string): Omit<Details, 'history'> {
  const service = services?.find((one) => one.name === name);
  return {
    facts: known({
      Image: service?.image,
      Mode: service?.mode,
      Ports: service?.ports.join(', '),
      ...service?.settings,
      'Last update': service?.update?.replace('_', ' '),
      ID: service?.id,
    }),
    commands: lines({
      'Follow the log': cmd`belt service logs --follow ${name}`,
      'Open a shell': cmd`belt service exec -it ${name} -- sh`,
      ...(service?.stack == null ? {} : { "List the stack's releases": cmd`belt stack history ${service.stack}` }),
    }),
    memoryTotalBytes: null,
  };
}

const known = (facts: Record<string, string | null | undefined>): Details['facts'] =>
  Object.entries(facts).flatMap(([label, value]) => (value ? [[label, value] as const] : []));

const lines = (commands: Record<string, Command>): Details['commands'] =>
  Object.entries(commands).map(([label, command]) => [label, formatCommand(command)]);
