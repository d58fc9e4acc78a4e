/** What each change does to the tables. Pure but for the tables: nothing here reads a clock or draws a number. */
import { type Change, type NewNode, COMMAND_LIMITS } from './commands.ts';
import type { CertificateRecord, NodeCertificate, NodeRecord, OperationRecord } from './records.ts';
import { forgetMachine } from './machine-keys.ts';
import { beginMesh, isMoved, reserveMeshAddress, setMeshKey, markMeshChange, vacateMeshAddress } from './mesh.ts';
import { type ApplyContext, Refusal } from './refusal.ts';
import { revokeNode, revokeUntil } from './revocations.ts';
import type { Tables } from './tables.ts';

/** Ended operations the journal keeps; the oldest go first. */
const ENDED_OPERATIONS_KEPT = 1_000;

type Handlers = {
  readonly [T in Change['type']]: (tables: Tables, moment: ApplyContext, change: Extract<Change, { type: T }>) => void;
};

/** Carries out `change`, or throws {@link Refusal}; the caller undoes what was begun. */
export function applyChange(tables: Tables, moment: ApplyContext, change: Change): void {
  const handler = HANDLERS[change.type] as ((tables: Tables, moment: ApplyContext, change: Change) => void) | undefined;
  if (handler === undefined) throw new Refusal('bad_request', `Unknown change type ${String(change.type)}`);
  handler(tables, moment, change);
}

const HANDLERS: Handlers = {
  'cluster.init': (tables, { at }, { clusterId, name }) => {
    if (tables.cluster !== null)
      throw new Refusal(
        'refused',
        `The cluster is already initialized as ${tables.cluster.name} (${tables.cluster.id})`,
      );
    tables.set('cluster', { id: clusterId, name, createdAt: at, level: 1 });
  },
  'cluster.level': (tables, _moment, { level }) => {
    if (tables.cluster === null) throw new Refusal('refused', 'The cluster is not initialized');
    tables.set('cluster', { ...tables.cluster, level: Math.max(level, tables.cluster.level) });
  },
  'node.add': addNode,
  'node.facts': (tables, { index }, { node, facts }) => {
    const { dockerId = null } = facts;
    const holder = dockerId === null ? undefined : [...tables.nodes.values()].find((one) => one.dockerId === dockerId);
    if (holder !== undefined && holder.id !== node)
      throw new Refusal('refused', `Swarm node ${String(dockerId)} already belongs to ${holder.name}`);
    putNode(tables, nodeRecord({ ...nodeOf(tables, node), ...facts, revision: index }));
    if (isMoved(facts)) markMeshChange(tables, index, node);
  },
  'node.label': labelNode,
  'node.availability': (tables, { index }, { node, availability }) =>
    putNode(tables, { ...nodeOf(tables, node), availability, revision: index }),
  'node.role': (tables, { index }, { node, role, ifRevision }) => {
    const before = nodeOf(tables, node);
    expectRevision(`node ${node}`, before.revision, ifRevision);
    putNode(tables, { ...before, role, revision: index });
  },
  'node.certificate': (tables, { index, at }, { node, certificate }) => {
    const before = nodeOf(tables, node);
    putNode(tables, { ...before, certificate: nodeCertificate(certificate), revision: index });
    recordCertificate(tables, at, before, certificate);
  },
  'node.remove': removeNode,
  'token.rotate': (tables, { index, at }, { role, secret }) => {
    const version = (tables.tokens.get(role)?.version ?? 0) + 1;
    tables.put(tables.tokens, role, { role, secret, version, rotatedAt: at, revision: index });
  },
  'certificate.issued': (tables, _moment, { certificate }) => {
    const { serial, name, role, fingerprint, issuedAt, notAfter } = certificate;
    const revokedAt = tables.certificates.get(serial)?.revokedAt ?? null;
    tables.putCertificate({ serial, name, role, fingerprint, issuedAt, notAfter, revokedAt });
  },
  'certificate.revoke': (tables, moment, { serial, notAfter }) => revoke(tables, moment, serial, notAfter),
  'node.revoke': (tables, moment, { node }) => {
    vacateMeshAddress(tables, moment.index, node);
    revokeAllOf(tables, moment, node);
  },
  'certificate.prune': (tables, { at }) => {
    for (const { serial, notAfter } of [...tables.certificates.values()])
      if (notAfter < at) tables.dropCertificate(serial);
    for (const { who, until } of [...tables.revocations.values()]) if (until < at) tables.drop(tables.revocations, who);
  },
  'authority.set': (tables, { index, at }, { authority, ifRevision }) => {
    expectRevision('the CA', tables.authority?.revision ?? 0, ifRevision);
    const { generation, phase, roots, key } = authority;
    tables.set('authority', { generation, phase, roots: [...roots], key, changedAt: at, revision: index });
  },
  'operation.intend': intendOperation,
  'operation.end': endOperation,
  'swarm.set': (tables, { index, at }, { swarm }) => {
    const { swarmId, workerToken, managerToken, unlockKey } = swarm;
    tables.set('swarm', { swarmId, workerToken, managerToken, unlockKey, changedAt: at, revision: index });
  },
  'setting.set': (tables, { index }, { key, value, ifRevision }) => {
    expectRevision(`setting ${key}`, tables.settings.get(key)?.revision ?? 0, ifRevision);
    if (key.length > COMMAND_LIMITS.key || value.length > COMMAND_LIMITS.settingValue)
      throw new Refusal('bad_request', `Setting ${key.slice(0, 40)} is too long`);
    tables.put(tables.settings, key, { key, value, revision: index });
  },
  'setting.remove': (tables, _moment, { key, ifRevision }) => {
    expectRevision(`setting ${key}`, tables.settings.get(key)?.revision ?? 0, ifRevision);
    tables.drop(tables.settings, key);
  },
  'mesh.begin': beginMesh,
  'mesh.key': setMeshKey,
  'mesh.keep': reserveMeshAddress,
  all: (tables, moment, { changes }) => {
    if (changes.length > COMMAND_LIMITS.changes)
      throw new Refusal(
        'bad_request',
        `A batch of ${changes.length} changes exceeds the limit of ${COMMAND_LIMITS.changes}`,
      );
    for (const change of changes) {
      if (change.type === 'all') throw new Refusal('bad_request', 'Batches of changes cannot be nested');
      applyChange(tables, moment, change);
    }
  },
};

function addNode(tables: Tables, { index, at }: ApplyContext, { node }: { node: NewNode }): void {
  const namesake = tables.nodeIds.get(node.name);
  if (namesake !== undefined && namesake !== node.id)
    throw new Refusal('refused', `The name ${node.name} is already used by node ${namesake}`);
  const before = tables.nodes.get(node.id);
  if (before !== undefined && before.name !== node.name) tables.drop(tables.nodeIds, before.name);
  putNode(
    tables,
    nodeRecord({
      ...node,
      labels: before?.labels ?? {},
      availability: before?.availability ?? 'active',
      joinedAt: before?.joinedAt ?? at,
      revision: index,
    }),
  );
  tables.put(tables.nodeIds, node.name, node.id);
  markMeshChange(tables, index, node.id);
  if (node.certificate !== null) recordCertificate(tables, at, node, node.certificate);
}

function labelNode(tables: Tables, { index }: ApplyContext, change: Extract<Change, { type: 'node.label' }>): void {
  const before = nodeOf(tables, change.node);
  expectRevision(`node ${change.node}`, before.revision, change.ifRevision);
  for (const [key, value] of Object.entries(change.set))
    if (key.length === 0 || key.length > COMMAND_LIMITS.key || value.length > COMMAND_LIMITS.labelValue)
      throw new Refusal('bad_request', `Label ${key.slice(0, 40)} is empty or too long`);
  // V8 copies objects of many shapes, as nodes' labels are, ten times as fast by `assign`, but for `__proto__`.
  const isOdd = Object.hasOwn(before.labels, '__proto__') || Object.hasOwn(change.set, '__proto__');
  const labels: Record<string, string> = isOdd
    ? { ...before.labels, ...change.set }
    : Object.assign({}, before.labels, change.set);
  for (const key of change.remove) if (!Object.hasOwn(change.set, key)) delete labels[key];
  const count = Object.keys(labels).length;
  if (count > COMMAND_LIMITS.labelsPerNode)
    throw new Refusal(
      'bad_request',
      `Node ${change.node} would have ${count} labels, but the limit is ${COMMAND_LIMITS.labelsPerNode}`,
    );
  const isOrdered = Object.keys(change.set).every((key) => Object.hasOwn(before.labels, key));
  putNode(tables, { ...before, labels: isOrdered ? labels : sorted(labels), revision: index });
}

function removeNode(tables: Tables, moment: ApplyContext, { node }: { node: string }): void {
  const before = nodeOf(tables, node);
  vacateMeshAddress(tables, moment.index, before.id);
  tables.drop(tables.nodes, before.id);
  tables.drop(tables.nodeIds, before.name);
  const machine = tables.certificates.get(forgetMachine(tables, moment, before.id) ?? '');
  if (machine !== undefined && machine.notAfter > moment.at) revoke(tables, moment, machine.serial, machine.notAfter);
  revokeAllOf(tables, moment, before.id);
}

/** The node and, in the list that operators see, its certificates. */
function revokeAllOf(tables: Tables, moment: ApplyContext, node: string): void {
  for (const { serial, notAfter } of tables.certificatesOf(node))
    if (notAfter > moment.at) markRevoked(tables, moment.at, serial, notAfter);
  revokeNode(tables, moment, node);
}

function revoke(tables: Tables, { index, at }: ApplyContext, serial: string, notAfter: number): void {
  markRevoked(tables, at, serial, notAfter);
  revokeUntil(tables, index, serial, notAfter);
}

function intendOperation(
  tables: Tables,
  { index, at }: ApplyContext,
  change: Extract<Change, { type: 'operation.intend' }>,
): void {
  const { operation: id, kind, subject, detail } = change;
  if (tables.operations.has(id)) throw new Refusal('refused', `Operation ${id} is already in the journal`);
  putOperation(tables, {
    id,
    kind,
    subject,
    state: 'intended',
    detail,
    intendedAt: at,
    endedAt: null,
    revision: index,
  });
}

function endOperation(
  tables: Tables,
  { index, at }: ApplyContext,
  { operation, state, detail }: Extract<Change, { type: 'operation.end' }>,
): void {
  const before = tables.operations.get(operation);
  if (before === undefined) throw new Refusal('refused', `Operation ${operation} is not in the journal`);
  if (before.state !== 'intended')
    throw new Refusal('refused', `Operation ${operation} has already ended: ${before.state}`);
  putOperation(tables, { ...before, state, detail, endedAt: at, revision: index });
  const ended = [...tables.operations.values()].filter((record) => record.state !== 'intended');
  if (ended.length <= ENDED_OPERATIONS_KEPT) return;
  const oldest = ended.reduce((a, b) => (a.revision <= b.revision ? a : b));
  tables.drop(tables.operations, oldest.id);
}

function putOperation(tables: Tables, record: OperationRecord): void {
  if (record.detail.length > COMMAND_LIMITS.operationDetail)
    throw new Refusal('bad_request', `The detail of operation ${record.id} is too long`);
  tables.put(tables.operations, record.id, record);
}

function recordCertificate(
  tables: Tables,
  at: number,
  { id: name, role }: Pick<NodeRecord, 'id' | 'role'>,
  certificate: NodeCertificate,
): void {
  const { serial, fingerprint, notAfter } = certificate;
  const before = tables.certificates.get(serial);
  const record: CertificateRecord = {
    serial,
    name,
    role,
    fingerprint,
    issuedAt: before?.issuedAt ?? at,
    notAfter,
    revokedAt: before?.revokedAt ?? null,
  };
  tables.putCertificate(record);
}

function markRevoked(tables: Tables, at: number, serial: string, notAfter: number): void {
  const before = tables.certificates.get(serial) ?? {
    serial,
    name: null,
    role: null,
    fingerprint: null,
    issuedAt: null,
    notAfter,
    revokedAt: null,
  };
  tables.putCertificate({ ...before, revokedAt: before.revokedAt ?? at });
}

function nodeOf(tables: Tables, id: string): NodeRecord {
  const node = tables.nodes.get(id);
  if (node === undefined) throw new Refusal('unknown_machine', `No such node: ${id}`);
  return node;
}

function putNode(tables: Tables, node: NodeRecord): void {
  tables.put(tables.nodes, node.id, node);
}

/** The record with its fields in their order and nothing besides, whatever order a command brought them in. */
export function nodeRecord(node: NodeRecord): NodeRecord {
  return {
    id: node.id,
    name: node.name,
    role: node.role,
    availability: node.availability,
    address: node.address,
    publicIpv4: node.publicIpv4,
    privateIpv4: node.privateIpv4,
    // Missing in log entries and snapshots of 0.1.
    network: node.network ?? null,
    driver: node.driver,
    datacenter: node.datacenter,
    region: node.region,
    size: node.size,
    labels: node.labels,
    engine: node.engine,
    dockerId: node.dockerId,
    agentVersion: node.agentVersion,
    certificate: node.certificate === null ? null : nodeCertificate(node.certificate),
    joinedAt: node.joinedAt,
    revision: node.revision,
  };
}

export function nodeCertificate({ serial, fingerprint, notAfter }: NodeCertificate): NodeCertificate {
  return { serial, fingerprint, notAfter };
}

function sorted(labels: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1)));
}

function expectRevision(what: string, actual: number, expected: number | undefined): void {
  if (expected !== undefined && expected !== actual)
    throw new Refusal('refused', `Update conflict: ${what} is at revision ${actual}, not ${expected}`);
}
