/** Defines the findings of `belt doctor`, and detects mismatches between machines and their records. Pure. */
import type { Machine } from '../../machines/machine.ts';
import type { MachineFleet } from '../../planning/machines/fleet.ts';
import type { CloudPart } from '../../provision/parts.ts';
import { nameProblem } from '../../range/names.ts';
import type { NodeMismatch } from '../../swarm/nodes/node-mismatches.ts';
import type { NodesExamined } from './node-findings.ts';
import type { CloudResource } from '../declaration/resource-kind.ts';

/** A finding as printed and as exposed to scripts. */
export interface FindingDocument {
  readonly finding:
    | 'unknown machine'
    | 'missing machine'
    | 'unlisted machine'
    | 'doubled name'
    | 'second cluster'
    | 'cloud is down'
    | `orphaned ${string}`
    | `${CloudPart['state']} part`
    | NodeMismatch['finding'];
  readonly name: string | null;
  readonly driver: string;
  readonly id: string | null;
  readonly region: string | null;
  readonly next: string;
}

export type Finding = { readonly document: FindingDocument } & (
  | { readonly about: 'cloud' | 'node' | 'data'; readonly repair?: NodeMismatch['repair'] }
  /** A `member` is an unknown machine that may be a node created from another directory, so it is never destroyed. */
  | { readonly about: 'stranger' | 'member' | 'double' | 'record'; readonly machine: Machine }
  | { readonly about: 'part'; readonly part: CloudPart }
  | { readonly about: 'resource'; readonly resource: CloudResource }
);

const LABELS: Partial<Record<FindingDocument['finding'], string>> = {
  'unused part': 'unused resource',
  'incomplete part': 'incomplete resource',
  'missing part': 'missing resource',
  'altered part': 'altered resource',
  'doubled name': 'duplicate name',
  'half a manager': 'role mismatch',
  'silent node': 'unreachable node',
  'silent swarm': 'unreachable swarm',
};

/** The finding's name in the table. Scripts depend on the values of `finding`, so those stay in the JSON. */
export const labelOf = ({ finding }: FindingDocument): string => LABELS[finding] ?? finding;

type Nodes = NodesExamined['nodes'];

/** Finds duplicate, unrecorded and missing machines. */
export function machineFindings(fleet: MachineFleet, nodes: Nodes): Finding[] {
  const duplicateIds = new Set(fleet.doubles.map(({ id }) => id));
  return [
    ...fleet.strangers
      .filter(({ id }) => !duplicateIds.has(id))
      .map(
        (machine): Finding => ({
          about: nodes?.has(machine.name) === false ? 'stranger' : 'member',
          machine,
          document: document(machine, 'unknown machine', recoveryCommand(machine, nodes)),
        }),
      ),
    // Duplicates follow the unknown machines, so that the node wins if two are adopted under one name.
    ...fleet.doubles.map((machine) => duplicateFinding(machine, fleet, nodes)),
    ...fleet.missing.map(
      (machine): Finding => ({
        about: 'record',
        machine,
        document: document(machine, 'missing machine', missingCommand(machine, nodes)),
      }),
    ),
  ];
}

/** While the swarm does not answer, a rebuild or restore may require the record to recreate the machine. */
function missingCommand({ name }: Machine, nodes: Nodes): string {
  if (nodes === null) return 'belt recover # before belt doctor --adopt drops the records';
  if (nodes.has(name)) return `belt recover # recreates it; to give it up instead, run belt rm ${name}`;
  return `belt doctor --adopt # drops the record, as does belt rm ${name}`;
}

const document = (
  { name, driver, id, region }: Machine,
  finding: FindingDocument['finding'],
  next: string,
): FindingDocument => ({ finding, name, driver, id, region, next });

function duplicateFinding(machine: Machine, { machines, doubles }: MachineFleet, nodes: Nodes): Finding {
  const sameName = [...machines, ...doubles].filter(({ name }) => name === machine.name);
  // A node whose address has changed may run on any of these machines.
  const isSettled = nodes?.has(machine.name) === false || sameName.some((one) => isNode(one, nodes));
  const isRedundant = isSettled && !isNode(machine, nodes);
  const next = isRedundant
    ? 'belt doctor --remove'
    : `belt doctor --adopt ${machine.id}${adoptionReason(isSettled, nodes)}`;
  return { about: isRedundant ? 'double' : 'member', machine, document: document(machine, 'doubled name', next) };
}

/** Whether the node with this name runs on this machine, rather than on a duplicate. */
function isNode({ name, publicIpv4, privateIpv4 }: Machine, nodes: Nodes): boolean {
  const address = nodes?.get(name);
  return address !== undefined && [publicIpv4, privateIpv4].includes(address);
}

function adoptionReason(isSettled: boolean, nodes: Nodes): string {
  if (isSettled) return ' # this machine is the node with that name';
  return ` # if this machine is the node with that name; ${nodes === null ? 'no manager is reachable to confirm it' : 'the node has another address'}`;
}

function recoveryCommand({ name }: Machine, nodes: Nodes): string {
  if (nodes === null) return 'belt doctor --adopt # it may be a node; no manager is reachable to confirm it';
  if (nodes.has(name)) return 'belt doctor --adopt # it is a node that was created from another directory';
  return nameProblem(name) === null
    ? 'belt doctor --adopt, or --remove'
    : 'belt doctor --remove # its name is not a valid machine name';
}
