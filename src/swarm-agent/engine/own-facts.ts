/** Gathers the facts about this machine's engine, for its reports and for `node.engine`. */
import { networkInterfaces } from 'node:os';
import path from 'node:path';

import { requireHostPort } from '../../net/addresses.ts';
import { type EngineFacts, FACT_LIMITS, type InfoFacts } from '../../schemas/engine-facts.ts';
import type { AgentIdentity } from '../identity/identity.ts';
import { askEngine } from './call.ts';
import type { Engine } from './engine.ts';
import { readStored, readUnit } from './local-facts.ts';
import type { RoutingCheck } from './routing-facts.ts';
import { noteVolumes } from './volume-memory.ts';

/** A manager without a leader takes 20 s for `/info`, and answers `/version` at once, ms. */
const TIMEOUT_MS = 4_000;

export interface FactSources {
  readonly engine: Engine;
  readonly identity: AgentIdentity;
  /** The address that the engine would advertise if it joined now. */
  readonly wanted: string | undefined;
  readonly routing: RoutingCheck;
}

function addressesOf({ identity: { config }, wanted }: FactSources): EngineFacts['addresses'] {
  const local = Object.values(networkInterfaces()).flatMap((list = []) =>
    list.filter(({ family }) => family === 'IPv4'),
  );
  const configured = [wanted, requireHostPort(config.address).host, config.publicIpv4, config.privateIpv4];
  const own = [...new Set([...configured.flatMap((one) => one ?? []), ...local.map(({ address }) => address)])];
  return wanted === undefined || own.length > FACT_LIMITS.addresses ? undefined : { wanted, own };
}

/** The facts that cost no further request to the engine. `info` is null if the engine has not answered. */
export async function factsBeside(
  sources: FactSources,
  info: InfoFacts | null,
  { isFresh = false } = {},
): Promise<EngineFacts> {
  const { engine, identity } = sources;
  const { dataRoot } = engine;
  const file = path.join(identity.files.paths.state, 'engine-volumes.json');
  const node = identity.node?.id;

  return {
    api: info === null ? 'timeout' : 'up',
    info,
    stored: await readStored(dataRoot),
    addresses: addressesOf(sources),
    routing: info?.state === 'active' ? await sources.routing.read({ isFresh }) : undefined,
    missingVolumes: info === null || node === undefined ? undefined : await noteVolumes({ file, node, dataRoot, info }),
  };
}

async function probeApi(socketPath: string, signal: AbortSignal): Promise<EngineFacts['api']> {
  try {
    await askEngine(socketPath, { method: 'GET', path: '/version' }, signal);
    return 'up';
  } catch {
    return signal.aborted ? 'timeout' : 'refused';
  }
}

/** Null if the machine has no engine. */
export async function readOwnFacts(sources: FactSources): Promise<EngineFacts | null> {
  const { engine } = sources;
  if (engine.socketPath === null) return null;

  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const [api, info] = await Promise.all([probeApi(engine.socketPath, signal), engine.info(signal)]);
  const facts = await factsBeside(sources, info?.facts ?? null, { isFresh: true });
  return info === null ? { ...facts, api, unit: await readUnit(engine.dataRoot) } : facts;
}
