/**
 * Sends reads before the code that needs them runs, so that they share one round trip. That code is unchanged: it
 * surveys the managers and sends its reads as usual, and finds the answers in `SharedReads`. The reads go to the last
 * known leader. They contain no secret, and their answers are only used if the survey then accepts that manager.
 */
import { factsOf } from '../certs/identity.ts';
import { BeltError } from '../errors.ts';
import { joinHostPort } from '../net/addresses.ts';
import { agentPortOf } from '../net/ports.ts';
import { operatorAddress } from '../planning/network/reach.ts';
import type { ClusterState } from '../state/state.ts';
import { agentCacheIn } from '../swarm/client/agent-cache.ts';
import { type AgentClient, type AgentEndpoint, createAgentClient } from '../swarm/client/agent-client.ts';
import type { CommandLink } from '../swarm/client/command-link.ts';
import { relayToEngine } from '../swarm/client/engine-call.ts';
import { withCheckedNetworks } from '../swarm/client/network-answers.ts';
import { isReadCall } from '../swarm/client/shared-reads.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import { routesOf } from './access/routes.ts';
import { readCredentials } from './cluster-credentials.ts';
import { managerWait } from './inventory/needs.ts';
import { endpointOf } from './inventory/version.ts';
import type { WorkspaceView } from './workspace.ts';

export interface EarlyReader extends Pick<Swarm, 'cluster' | 'engine' | 'observe'> {
  /** Asks every manager's image store for its status. */
  imageStores(): Promise<unknown>;
}

/** Its result and its failure are ignored. */
export type EarlyRead = (reader: EarlyReader, machines?: number) => Promise<unknown>;

export const recordReads = (...names: readonly string[]): EarlyRead[] =>
  names.map((name) => (reader) => reader.cluster('notes.read', { name }));

/** In a larger cluster the lists take longer than the round trips, and a needless one costs memory. */
const MACHINES_MAX = 500;

const notSent = (): Promise<never> => Promise.reject(new BeltError('failed', 'The request cannot be sent in advance'));

function readerOf(
  client: AgentClient,
  [leader, ...others]: readonly AgentEndpoint[],
  signal: AbortSignal,
): EarlyReader {
  const { relay } = client;
  const managers = leader === undefined ? [] : [leader, ...others];
  const status = { to: 'images', method: 'GET', path: '/status' } as const;
  return {
    cluster: (call, params, options) =>
      leader && isReadCall(call) ? client.cluster([leader], call, params, { ...options, signal }) : notSent(),
    engine: withCheckedNetworks(async (request) => {
      const isPlain = request.method === 'GET' && request.login === undefined;
      const answer = leader && relay && isPlain ? await relayToEngine(relay, leader, request, signal) : null;
      return answer ? answer.value : notSent();
    }),
    observe: async (steps) => (leader && relay ? relay.observe(leader, steps, signal) : null),
    imageStores: () => Promise.all(managers.map((manager) => relay?.request(manager, status, signal))),
  };
}

/** A token's folder starts with the machines of the managers, and knows neither their node IDs nor the leader. */
const managersOfToken = ({ machines }: Readonly<ClusterState>): AgentEndpoint[] =>
  Object.values(machines).map((machine) => ({
    machine: machine.name,
    address: joinHostPort(operatorAddress(machine) ?? machine.name, agentPortOf(machine)),
  }));

async function send(ws: WorkspaceView, link: CommandLink, reads: readonly EarlyRead[]): Promise<void> {
  const { files, state } = ws.cluster();
  const cache = agentCacheIn(files.folder);
  const leader = link.survey?.leader ?? cache.leader;
  const known = cache.managers
    .toSorted((a, b) => Number(b.name === leader) - Number(a.name === leader))
    .map((manager) => ({ ...endpointOf(manager, state), pinnedKey: cache.keyOf(manager.name) }));
  const listed = known.length === 0 && ws.choice.grant !== undefined ? managersOfToken(state) : [];
  const managers = [...known, ...listed];
  if (managers.length === 0) return;

  const { connectMs, answerMs } = managerWait('current');
  const createClient = ws.ports.agents?.createClient ?? createAgentClient;
  const client = createClient(readCredentials(files, state.cluster.id), {
    route: (await routesOf(ws)).toAgents(state),
    connectTimeoutMs: connectMs,
    identify: (x509) => ({ ...factsOf(x509), der: x509.raw }),
    isRevoked: (serial) => cache.isRevoked(serial),
    link,
    readsAhead: true,
  });
  link.onDispose(() => client.close());

  const quick = { timeoutMs: answerMs, signal: ws.signal };
  const reader = readerOf(client, managers, ws.signal);
  const machines = Object.keys(state.machines).length;
  const isSmall = machines <= MACHINES_MAX;
  const sent = Promise.allSettled([
    ...managers.map((manager) => client.call(manager, 'node.health', {}, quick)),
    link.knowsRevocations || reader.cluster('certs.list', { revoked: true }, quick),
    ...listed.flatMap((manager) => [
      client.call(manager, 'node.cluster', {}, quick),
      client.cluster([manager], 'certs.list', { revoked: true }, quick),
    ]),
    ...(isSmall ? reads : []).map((read) => read(reader, machines)),
  ]);
  void sent.then(() => client.close());
}

/**
 * Starts sharing reads, unless the command does that already, connects to all managers, and sends the survey's reads
 * and `reads`. It waits for no answer and never fails. It does nothing for a command without a `link`.
 */
export async function readAhead(ws: WorkspaceView, reads: readonly EarlyRead[]): Promise<void> {
  const { link } = ws.choice;
  if (link === undefined) return;
  if (link.isChangingManagers && !link.reads.isOpen) return;

  if (!link.reads.isOpen) link.reads.begin();
  // The command itself reports an unusable folder.
  await send(ws, link, reads).catch(() => undefined);
}

/** {@link readAhead}, if a change or the time limit has ended the sharing of the earlier answers. */
export async function readAgain(ws: WorkspaceView, reads: readonly EarlyRead[]): Promise<void> {
  if (ws.choice.link?.reads.isOpen === false) await readAhead(ws, reads);
}
