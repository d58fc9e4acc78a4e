/**
 * The first manager: it makes itself one with the CA key that came over SSH, and puts what it takes to run the cluster
 * into the state.
 */
import { X509Certificate, createPublicKey, randomBytes } from 'node:crypto';

import { loadAuthority, signKey } from '../../certs/authority.ts';
import { factsOf } from '../../certs/identity.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { AgentHandle } from './agent-handle.ts';
import { requireHostPort } from '../../net/addresses.ts';
import { AUTHORITY_PURPOSE, newToken } from '../control/enrolment.ts';
import type { Membership } from '../../schemas/shapes.ts';
import { writeEpochs } from './epoch-file.ts';
import type { RaftGroup } from '../member/group.ts';
import { nodeFields } from '../identity/config.ts';
import { nodeIdOf } from '../identity/certificates.ts';
import { pause } from '../../concurrency/clock.ts';
import { choosePools } from '../store/engine-settings.ts';
import { RESTORE_SETTINGS } from '../store/backup.ts';
import { COMMAND_LEVEL, type Change } from '../store/commands.ts';
import { machineCertificateChanges } from '../control/joiner.ts';
import { raiseLevel } from '../control/level.ts';
import { readText } from '../identity/files.ts';
import { createSealer, newSealingKey } from '../store/sealer.ts';

/** 128 random bits, hex. */
export function newNonce(): string {
  return randomBytes(16).toString('hex');
}

/**
 * The first manager of a cluster that was before: where its epoch and its roots go on, and the name under which the
 * restore is known.
 */
export interface Resumed {
  readonly epoch: number;
  readonly generation: number;
  readonly name: string;
}

/** What a cluster begins with beside its first manager. */
export interface Beginning {
  /** The cluster that was before; left out for a new one. */
  readonly resumed?: Resumed | null;
  /** Where overlay networks take their addresses from. */
  readonly pools?: readonly string[];
  /** Where the engines meet over a mesh: the block of its addresses, and those that belong to a name already. */
  readonly mesh?: Omit<Extract<Change, { type: 'mesh.begin' }>, 'type'> | undefined;
}

/**
 * Makes this machine the first manager, of a new cluster or of one that is restored. Each step finishes before the
 * next begins, so a rerun after a crash resumes where it stopped. `deadline` is the caller's, on the monotonic clock.
 */
export async function initCluster(
  agent: AgentHandle,
  beginning: Beginning,
  deadline: number,
): Promise<{ id: string; already: boolean }> {
  const { resumed = null } = beginning;
  const { identity, ports } = agent;
  const { files } = ports;
  if (identity.role === 'worker')
    throw new BeltError('refused', `${identity.config.machine} is already a worker in the cluster`, {
      machine: identity.config.machine,
      hint: cmd`belt swarm promote`,
    });
  const key = files.caKey();
  if (key === null) {
    if (identity.role === 'manager') return { id: identity.certificate.name, already: true };
    throw new BeltError('refused', `${identity.config.machine} does not have the CA key`, {
      machine: identity.config.machine,
      hint: { commands: [cmd`belt swarm init`], text: 'belt swarm init copies the key over SSH.' },
    });
  }
  if (files.sealKey() === null) files.saveSealKey(newSealingKey().toString('hex'));
  if (identity.role === 'machine') becomeManager(agent, key, resumed);
  await agent.playRole();
  await firstWrite(agent, key, beginning, deadline);
  files.remove(files.paths.caKey);
  return { id: identity.certificate.name, already: false };
}

function becomeManager({ identity, ports }: AgentHandle, caKey: string, resumed: Resumed | null): void {
  const { config } = identity;
  const publicKey = createPublicKey(identity.key).export({ type: 'spki', format: 'der' });
  const id = nodeIdOf(config.clusterId, publicKey, ports.files.joinNonce(newNonce));
  const root = identity.roots[0];
  if (root === undefined)
    throw new BeltError('no_agent', 'The root certificates are missing', { hint: cmd`belt bootstrap <range>` });
  const { certificate } = signKey(
    loadAuthority(root, caKey),
    publicKey,
    { cluster: config.clusterId, role: 'manager', name: id },
    {
      hosts: [config.machine, requireHostPort(config.address).host],
      nowMs: ports.clock.now(),
      lifetimeMs: ports.lifetimeMs,
    },
  );
  const membership: Membership = {
    version: 0,
    managers: [{ id, name: config.machine, address: config.address, near: null }],
    roots: identity.roots.join(''),
    revoked: { after: 0, upTo: 0, entries: [] },
    role: 'manager',
    generation: resumed?.generation ?? 1,
    nodes: 1,
    epoch: resumed?.epoch ?? 0,
  };
  if (resumed !== null) writeEpochs(ports.files.paths.raft, { epoch: resumed.epoch, newer: null });
  identity.become(certificate, membership);
}

/**
 * Cluster, node, tokens and CA in one write, which a repeat finds done. What is of a newer level than the first needs
 * the cluster before, at that level.
 */
async function firstWrite(agent: AgentHandle, caKey: string, beginning: Beginning, deadline: number): Promise<void> {
  const { identity, manager } = agent;
  if (manager === null)
    throw new BeltError('failed', agent.trouble ?? 'The manager failed to start', { machine: identity.config.machine });
  await untilLeading(agent, manager.group, deadline);
  await manager.group.read();
  const { tables } = manager.group.state;
  if (tables.authority !== null) return;
  const { clusterId, clusterName } = identity.config;
  const init: Change = { type: 'cluster.init', clusterId, name: clusterName };
  if (beginning.mesh !== undefined) {
    if (tables.cluster === null) await manager.group.write(`begin.${clusterId}`, init);
    await raiseLevel(manager.group, agent.peers, COMMAND_LEVEL);
  }
  const changes = [...(tables.cluster === null ? [init] : []), ...foundingChanges(agent, caKey, beginning)];
  // What was refused is remembered under its id; another try may bring something else.
  await manager.group.write(`init.${manager.group.state.index}`, { type: 'all', changes });
}

const POLL_MS = 10;

/** Waits until the manager leads the group that it is alone in. Rejects with `timeout`, or with the member's failure. */
async function untilLeading(agent: AgentHandle, group: RaftGroup, deadline: number): Promise<void> {
  const { clock } = agent.ports;
  const { machine } = agent.identity.config;
  const { signal } = new AbortController();

  for (let { role } = group.status(); role !== 'leader'; { role } = group.status()) {
    if (role === 'failed') throw new BeltError('failed', agent.trouble ?? 'The manager failed to start', { machine });
    if (clock.monotonic() > deadline)
      throw new BeltError('timeout', `Timed out waiting for ${machine} to become the leader. Its disk may be slow.`, {
        machine,
        hint: { rerun: true },
      });
    await pause(clock, POLL_MS, signal);
  }
}

/** All that the cluster begins with beside its name: its CA, its first node, its tokens. */
function foundingChanges(
  { identity, ports }: AgentHandle,
  caKey: string,
  { resumed = null, pools = [], mesh }: Beginning,
): Change[] {
  const { engine, files, version } = ports;
  const sealer = createSealer(Buffer.from(files.sealKey()!, 'hex'));
  const { config, certificate } = identity;
  const { serial, fingerprint } = factsOf(new X509Certificate(certificate.pem));
  const machinePem = readText(files.paths.machineCert);
  // A CA made for a rotation before there was a swarm comes with that rotation; nodes of a former life may hold
  // certificates of either.
  const roots = resumed === null ? identity.roots.slice(0, 1) : identity.roots;
  const key = sealer.seal(AUTHORITY_PURPOSE, caKey);
  return [
    ...(mesh === undefined ? [] : [{ type: 'mesh.begin', ...mesh } as const]),
    { type: 'authority.set', authority: { generation: resumed?.generation ?? 1, phase: 'steady', roots, key } },
    {
      type: 'node.add',
      node: {
        id: certificate.name,
        ...nodeFields(config),
        role: 'manager',
        engine: engine.kind,
        dockerId: null,
        agentVersion: version,
        certificate: { serial, fingerprint, notAfter: certificate.notAfter },
      },
    },
    ...(machinePem === null ? [] : machineCertificateChanges(new X509Certificate(machinePem), certificate.name)),
    newToken(sealer, 'worker'),
    newToken(sealer, 'manager'),
    ...(pools.length === 0 ? [] : [choosePools(pools)]),
    ...(resumed === null ? [] : [{ type: 'setting.set', key: RESTORE_SETTINGS.begun, value: resumed.name } as const]),
  ];
}
