/** Finds out cheaply whether a folder has already merged the cluster's shared records. */
import { crc32 } from 'node:zlib';

import { factsOf } from '../../certs/identity.ts';
import { realPace } from '../../concurrency/clock.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { machineUid } from '../../machines/identity.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { agentPortOf } from '../../net/ports.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import type { ClusterState } from '../../state/state.ts';
import { agentCacheIn, type KnownManager } from '../../swarm/client/agent-cache.ts';
import {
  type AgentCallOptions,
  type AgentClient,
  type AgentEndpoint,
  createAgentClient,
} from '../../swarm/client/agent-client.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { routesOf } from '../access/routes.ts';
import { readCredentials } from '../cluster-credentials.ts';
import type { WorkspaceView } from '../workspace.ts';
import type { ManagerWait } from './needs.ts';
import { hasFactsCache } from '../facts/place.ts';

/** How long the last known leader may take before the other managers are asked too, ms. */
const HEAD_START_MS = 200;

/** The version of the shared records. It includes their text, because a restore takes revisions back. */
export async function readSharedVersion(client: RecordClient): Promise<string> {
  const read = async (name: string): Promise<string> => {
    const { revision, text } = await client.cluster('notes.read', { name });
    return `${revision}.${crc32(text ?? '')}`;
  };
  return (await Promise.all([read('machines'), read('hosts'), read('controller'), read('facts')])).join(' ');
}

/** Changes if either side changes, for example because an import or a checkout has replaced `state.json`. */
export function mergedVersion(
  ws: WorkspaceView,
  shared: string,
  { machines, hostKeys, hasController }: Readonly<ClusterState>,
): string {
  const own = Object.values(machines).map(
    (one) => `${machineUid(one)} ${operatorAddress(one)} ${hostKeys[one.name]?.source}`,
  );
  return `${shared} ${crc32(`${own.join()} ${hasController} ${hasFactsCache(ws)}`)}`;
}

/**
 * Returns the version from the first known manager that answers, or else the failures. No quorum has
 * confirmed that manager, so the answer only decides whether the records are read.
 */
export async function probeSharedVersion(ws: WorkspaceView, wait: ManagerWait): Promise<string | BeltError[]> {
  const { files, state } = ws.cluster();
  const cache = agentCacheIn(files.folder);
  const routes = await routesOf(ws);
  const answered = new AbortController();
  const signal = AbortSignal.any([ws.signal, answered.signal]);
  const createClient = ws.ports.agents?.createClient ?? createAgentClient;
  const client = createClient(readCredentials(files, state.cluster.id), {
    route: routes.toAgents(state),
    connectTimeoutMs: wait.connectMs,
    identify: factsOf,
    isRevoked: (serial) => cache.isRevoked(serial),
    link: ws.choice.link,
    signal,
  });

  const ask = async (manager: KnownManager): Promise<string> => {
    const silence = ws.choice.silence?.failureOf(manager.name, state.machines[manager.name]);
    if (silence !== undefined) throw silence;

    if (manager.name !== cache.leader) await realPace.sleep(HEAD_START_MS, signal);
    const agent = { ...endpointOf(manager, state), pinnedKey: cache.keyOf(manager.name) };
    return versionAt(client, agent, { timeoutMs: wait.answerMs, signal });
  };

  try {
    return await firstAnswer(cache.managers.map(ask));
  } finally {
    client.close();
    answered.abort();
  }
}

/** A manager without a leader would hold the read until the time limit, so its health is requested too. */
async function versionAt(client: AgentClient, agent: AgentEndpoint, options: AgentCallOptions): Promise<string> {
  const requireLeader = async (): Promise<void> => {
    const { raft } = await client.call(agent, 'node.health', {}, options);
    if (raft?.leader == null) throw new BeltError('no_quorum', `${agent.machine} knows no leader`);
  };
  const [, version] = await Promise.all([
    requireLeader(),
    readSharedVersion({ cluster: (call, params) => client.cluster([agent], call, params, options) }),
  ]);
  return version;
}

/** The first version, or the failures as soon as they show that these managers have no quorum. */
function firstAnswer(answers: readonly Promise<string>[]): Promise<string | BeltError[]> {
  return new Promise((resolve, reject) => {
    const failures: BeltError[] = [];
    const fail = (thrown: unknown): void => {
      const error = failureIn(thrown);
      // The client reports an unreachable manager as a lack of quorum.
      const failure = isBeltError(error.cause, 'unreachable') ? error.cause : error;
      failures.push(failure);
      if (failure.code === 'no_quorum' || failures.length * 2 > answers.length) resolve([...failures]);
    };
    for (const answer of answers) answer.then(resolve, fail).catch(reject);
  });
}

export function endpointOf({ name, id, address }: KnownManager, { machines }: Readonly<ClusterState>): AgentEndpoint {
  const endpoint = { machine: name, address, nodeId: id, role: 'manager' } as const;
  const machine = machines[name];
  const host = machine === undefined ? null : operatorAddress(machine);
  if (machine === undefined || host === null) return endpoint;
  return { ...endpoint, address: joinHostPort(host, agentPortOf(machine)) };
}
