/**
 * The part of a store that finds the cluster while its managers cannot be asked: their addresses and keys, the settings
 * that reach the clouds, the generation, the revocations and an unfinished recovery. The managers have everything else.
 */
import { hash } from 'node:crypto';
import path from 'node:path';
import * as v from 'valibot';

import { classOfKey } from '../../config/classes.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { type Facts, isAccessKey, valueDigest } from '../../planning/facts/fact.ts';
import { IN_USE_FACT } from '../../planning/facts/withdrawals.ts';
import { ClusterRestore } from '../../schemas/restores.ts';
import { DeferredEntry } from '../../state/deferred-entry.ts';
import { encodeDeferred, readDeferredFile } from '../../state/deferred-file.ts';
import { readRestoreFile } from '../../state/restore-file.ts';
import { decodeState, encodeState } from '../../state/state-file.ts';
import type { ClusterState } from '../../state/state.ts';
import { StoredFacts } from '../../swarm-agent/protocol/facts.ts';
import { type AgentRecords, agentCacheIn, parseAgentRecords } from '../../swarm/client/agent-cache.ts';
import { encodeFacts, readFactsCache } from '../../workspace/facts/cache.ts';
import { GENERATION_FACT } from '../../workspace/facts/place.ts';
import { generationIn } from '../../workspace/generation/own-generation.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { DESTINATION_FACT, KEY_FACT } from '../backup-store/backup-facts.ts';
import type { Bundle } from '../keys/bundle.ts';

export interface Location {
  readonly state: ClusterState;
  readonly agents: AgentRecords;
  readonly facts: Facts;
  readonly deferred: readonly DeferredEntry[];
  readonly restore: ClusterRestore | null;
}

const STORED_FACTS: readonly string[] = [GENERATION_FACT, KEY_FACT, DESTINATION_FACT, IN_USE_FACT, 'cluster-file'];

/** More machines would not fit into a revision. The clouds still list them. */
const MACHINES_MAX = 3_000;

export function only<T>(record: Readonly<Record<string, T>>, isKept: (key: string) => boolean): Record<string, T> {
  return Object.fromEntries(Object.entries(record).filter(([key]) => isKept(key)));
}

/** Everything that the folder knows. */
export function folderLocation(ws: WorkspaceView): Location {
  const { files, state } = ws.cluster();
  return {
    state,
    agents: agentCacheIn(files.folder).records,
    facts: readFactsCache(ws).facts,
    deferred: readDeferredFile(files.folder),
    restore: readRestoreFile(files),
  };
}

/**
 * What the store keeps of it. A cloud lists its workers, but nothing else knows the existing servers, or the host keys of
 * machines that have no swarm yet. Orders stay local, because their user data has a private key.
 */
export function storedPart({ state, agents, facts, deferred, restore }: Location): Location {
  const managers = agents.managers.map(({ name }) => name);
  const keepsAll = (managers.length === 0 || restore !== null) && Object.keys(state.machines).length <= MACHINES_MAX;
  const isKept = (name: string): boolean =>
    keepsAll || managers.includes(name) || usesOwnServers(state.machines[name]?.driver ?? '');

  return {
    state: {
      ...state,
      machines: only(state.machines, isKept),
      hostKeys: only(state.hostKeys, isKept),
      orders: {},
      removals: {},
      resizing: [],
    },
    agents: { ...agents, leader: null, keys: only(agents.keys, isKept), expires: {}, revokedWord: null },
    facts: only(facts, (key) => classOfKey(key) === 'fact' || isAccessKey(key) || STORED_FACTS.includes(key)),
    deferred,
    restore,
  };
}

export function encodeLocation({ state, agents, facts, deferred, restore }: Location): Bundle {
  const bundle = new Map([
    ['state.json', encodeState(state)],
    ['agents.json', `${JSON.stringify(agents)}\n`],
    ['facts.json', encodeFacts(facts)],
  ]);
  if (deferred.length > 0) bundle.set('deferred.json', encodeDeferred(deferred));
  if (restore !== null) bundle.set('restore.json', `${JSON.stringify(restore)}\n`);
  return bundle;
}

/** A member has signed the bundle, so invalid content is a bug. Throws `state_newer`. */
export function decodeLocation(bundle: Bundle): Location {
  const json = (name: string, empty: string): unknown => JSON.parse(bundle.get(name) ?? empty);
  return {
    state: decodeState(bundle.get('state.json') ?? '', path.join('store', 'state.json')),
    agents: parseAgentRecords(bundle.get('agents.json') ?? '', path.join('store', 'agents.json')),
    facts: v.parse(v.object({ facts: StoredFacts }), json('facts.json', '')).facts,
    deferred: v.parse(v.object({ entries: v.array(DeferredEntry) }), json('deferred.json', '{"entries":[]}')).entries,
    restore: v.parse(v.nullable(ClusterRestore), json('restore.json', 'null')),
  };
}

/** The digests by which a folder notices that it has something to upload, and which side has changed a part. */
export function locationDigests(location: Location): Readonly<Record<'location' | 'managers' | 'restore', string>> {
  const stored = storedPart(location);
  return {
    location: hash('sha256', JSON.stringify(stored)),
    managers: valueDigest([generationOf(stored), stored.agents.epoch, stored.agents.managers]),
    restore: valueDigest(stored.restore),
  };
}

export const generationOf = ({ facts, restore }: Location): number =>
  Math.max(generationIn(facts).number, restore?.generation?.number ?? 0);
