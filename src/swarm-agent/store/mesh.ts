/** Mesh addresses and keys. Each address belongs to exactly one name, so a replacement machine inherits it. */
import { meshAddressAt, meshNumberOf } from '../../net/mesh-subnet.ts';
import { MESH_PHASES, type MeshPhase } from '../../schemas/mesh-phase.ts';
import type { Change, NodeFacts } from './commands.ts';
import type { MeshAddressRecord } from './records.ts';
import { type ApplyContext, Refusal } from './refusal.ts';
import type { Tables } from './tables.ts';

const PHASE = 'mesh.phase';

/** Returns the mesh, or null if there never was one. Its revision increases whenever nodes require an update. */
export function meshOf({ mesh, settings }: Pick<Tables, 'mesh' | 'settings'>): {
  readonly subnet: string;
  readonly revision: number;
  readonly phase: MeshPhase;
  /** The revision at which the phase was set. */
  readonly phaseSince: number;
} | null {
  if (mesh === null) return null;
  const stored = settings.get(PHASE);
  const phase = MESH_PHASES.find((one) => one === stored?.value) ?? 'used';
  const phaseSince = stored?.revision ?? 0;
  return { subnet: mesh.subnet, revision: Math.max(mesh.revision, phaseSince), phase, phaseSince };
}

/** Returns the subnet of the mesh that engines use or are migrating to. Null if they use private addresses. */
export function subnetInUse(tables: Pick<Tables, 'mesh' | 'settings'>): string | null {
  const mesh = meshOf(tables);
  return mesh === null || mesh.phase === 'left' ? null : mesh.subnet;
}

/** Sets the phase. The setting is never removed, because nodes detect a change by its revision. */
export const phaseChange = (phase: MeshPhase): Change => ({ type: 'setting.set', key: PHASE, value: phase });

type ChangeOf<T extends Change['type']> = Extract<Change, { type: T }>;

export function beginMesh(tables: Tables, moment: ApplyContext, { subnet, kept = [] }: ChangeOf<'mesh.begin'>): void {
  if (meshAddressAt(subnet, 1) === null) throw new Refusal('bad_request', `Invalid mesh subnet ${subnet.slice(0, 40)}`);
  if (tables.mesh !== null && tables.mesh.subnet !== subnet)
    throw new Refusal('refused', `The cluster already has a mesh with subnet ${tables.mesh.subnet}`);
  if (tables.mesh !== null) return;
  tables.set('mesh', { subnet, last: 0, revision: moment.index });
  for (const [address, name] of kept) reserveMeshAddress(tables, moment, { type: 'mesh.keep', name, address });
}

export function setMeshKey(tables: Tables, { index }: ApplyContext, { node, key }: ChangeOf<'mesh.key'>): void {
  const name = tables.nodes.get(node)?.name;
  if (name === undefined) throw new Refusal('unknown_machine', `No such node: ${node}`);
  const holder = tables.meshAddresses.get(tables.meshAddressWith.get(key) ?? '');
  if (holder !== undefined && holder.node !== node)
    throw new Refusal('refused', `The mesh key is already used by ${holder.name}`);
  const address = tables.meshAddressOf.get(node) ?? reservedAddress(tables, name) ?? nextAddress(tables);
  putAddress(tables, { address, name, node, key, revision: index });
}

export function reserveMeshAddress(
  tables: Tables,
  { index }: ApplyContext,
  { name, address }: ChangeOf<'mesh.keep'>,
): void {
  if (tables.mesh === null || meshNumberOf(tables.mesh.subnet, address) === null)
    throw new Refusal('bad_request', `${address.slice(0, 40)} is not in the mesh subnet`);
  const holder = tables.meshAddresses.get(address);
  if (holder !== undefined && holder.node !== null)
    throw new Refusal('refused', `${address} is already used by ${holder.name}`);
  putAddress(tables, { address, name, node: null, key: null, revision: index });
}

/** Removes the node's key, and reserves its address for the next node with the same name. */
export function vacateMeshAddress(tables: Tables, index: number, node: string): void {
  const record = tables.meshAddresses.get(tables.meshAddressOf.get(node) ?? '');
  if (record === undefined) return;
  putAddress(tables, { ...record, node: null, key: null, revision: index });
}

/** Whether these facts change a node's endpoint. */
export function isMoved(facts: NodeFacts): boolean {
  return 'publicIpv4' in facts || 'privateIpv4' in facts || 'network' in facts;
}

/** Raises the revision of a node's record, so that the other members receive its new endpoint. */
export function markMeshChange(tables: Tables, index: number, node: string): void {
  const record = tables.meshAddresses.get(tables.meshAddressOf.get(node) ?? '');
  if (record !== undefined) putAddress(tables, { ...record, revision: index });
}

/** Returns the address last reserved for a name. The result is the same on every manager, regardless of table order. */
function reservedAddress(tables: Tables, name: string): string | undefined {
  let found: MeshAddressRecord | undefined;
  for (const one of tables.meshAddressesKept.values())
    if (one.name === name && (found === undefined || isNewer(one, found))) found = one;
  return found?.address;
}

const isNewer = (one: MeshAddressRecord, other: MeshAddressRecord): boolean =>
  one.revision > other.revision || (one.revision === other.revision && one.address < other.address);

function nextAddress({ mesh }: Tables): string {
  if (mesh === null) throw new Refusal('refused', 'The cluster has no mesh');
  const address = meshAddressAt(mesh.subnet, mesh.last + 1);
  if (address === null) throw new Refusal('refused', `No free addresses in ${mesh.subnet}`);
  return address;
}

function putAddress(tables: Tables, { address, name, node, key, revision }: MeshAddressRecord): void {
  const { mesh } = tables;
  if (mesh === null) throw new Refusal('refused', 'The cluster has no mesh');
  tables.putMeshAddress({ address, name, node, key, revision });
  const last = Math.max(mesh.last, meshNumberOf(mesh.subnet, address) ?? 0);
  tables.set('mesh', { subnet: mesh.subnet, last, revision });
}
