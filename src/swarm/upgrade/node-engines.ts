/** The engine version of each node, for reports and warnings. A slow or failed Docker never fails the caller. */
import * as v from 'valibot';

import type { NodeEngine } from '../../bootstrap/engine-issues.ts';
import { within } from '../../concurrency/clock.ts';
import { isBeltError } from '../../errors.ts';
import type { NodeRow } from '../client/nodes.ts';
import type { Swarm } from '../client/swarm.ts';
import { ApiNode } from '../../planning/docker/objects.ts';

/** Docker blocks for 20 s when it has no quorum, which is when operators need `swarm status` most. */
const TIMEOUT_MS = 2_000;
/** Nodes report their own version, so anything but a short word is dropped. */
const VERSION = /^[\w.+~-]{1,64}$/;

export const isEngineVersion = (text: string): boolean => VERSION.test(text);

const DockerNodes = v.array(v.pick(ApiNode, ['ID', 'Description']));

/** The nodes whose version is in `versions`, which is keyed by Docker's node ID. */
export function matchEngines(
  rows: readonly NodeRow[],
  versions: ReadonlyMap<string, string | undefined>,
): NodeEngine[] {
  return rows.flatMap(({ name, role, dockerId }) => {
    const version = versions.get(dockerId ?? '') ?? '';
    return VERSION.test(version) ? [{ name, role, version }] : [];
  });
}

/** Reads the versions from Docker's node list. Resolves with none if Docker does not answer in time. */
export async function readNodeEngines(
  swarm: Pick<Swarm, 'engine'>,
  rows: readonly NodeRow[],
  signal: AbortSignal,
): Promise<NodeEngine[]> {
  if (rows.every(({ dockerId }) => dockerId === null)) return [];
  const answer = await swarm
    .engine({ method: 'GET', path: '/nodes' }, within(TIMEOUT_MS, signal))
    .catch((error: unknown) => {
      if (signal.aborted || !isBeltError(error)) throw error;
    });
  const nodes = v.is(DockerNodes, answer) ? answer : [];
  return matchEngines(
    rows,
    new Map(nodes.map(({ ID, Description }) => [ID, Description?.Engine?.EngineVersion ?? ''])),
  );
}

/** Reads one machine's version from its agent. Resolves with null if the agent does not answer or has no engine. */
export async function readMachineEngine(swarm: Pick<Swarm, 'node'>, name: string): Promise<string | null> {
  const facts = await swarm.node(name, 'node.facts', {}, { timeoutMs: TIMEOUT_MS }).catch((error: unknown) => {
    if (!isBeltError(error) || error.code === 'interrupted') throw error;
  });
  const version = facts?.engineVersion ?? '';
  return VERSION.test(version) ? version : null;
}
