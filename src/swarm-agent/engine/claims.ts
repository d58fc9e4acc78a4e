/** Verifies a node's claim to a Swarm node ID. The ID controls roles and labels in Docker, so it needs evidence. */
import { createHmac, randomBytes } from 'node:crypto';

import type { RaftGroup } from '../member/group.ts';
import type { Clock } from '../../concurrency/clock.ts';
import type { Log } from '../ports.ts';
import type { NodeRecord } from '../store/records.ts';
import { remember } from '../store/remember.ts';
import type { EngineReport } from '../protocol/engine-report.ts';
import type { Engine, EngineNode } from './engine.ts';
import type { EngineList } from './list.ts';
import { proofProblem, type ProvenSwarm } from './node-proof.ts';

/** How long Docker's root certificates are cached, and the timeout for fetching them, in ms. */
const ROOTS_MS = { cache: 10_000, timeout: 5_000 } as const;
/** The minimum interval between changes of one node's Swarm ID, in ms. An engine gets a new ID when it rejoins. */
const CHANGE_MS = 5_000;
/** The minimum interval between log messages about one node, in ms. */
const LOG_INTERVAL_MS = 60_000;

export interface EngineClaimsOptions {
  readonly group: RaftGroup;
  readonly engine: Engine;
  readonly list: EngineList;
  readonly clock: Clock;
  readonly log: Log;
}

export class EngineClaims {
  readonly #options: EngineClaimsOptions;
  readonly #secret = randomBytes(32);
  #swarm: { readonly at: number; readonly found: Promise<ProvenSwarm | null> } | null = null;
  /** When each node's Swarm ID last changed, in monotonic ms. */
  readonly #changed = new Map<string, number>();
  /** When each node's last rejected claim was logged, in monotonic ms. */
  readonly #loggedAt = new Map<string, number>();

  constructor(options: EngineClaimsOptions) {
    this.#options = options;
  }

  /** Returns the nonce that the node's agent must sign. It is unique to this leader and this node. */
  nonceOf(node: string): string {
    return createHmac('sha256', this.#secret).update(node).digest('hex');
  }

  /** Whether the engine of `node` has the Swarm node ID in `report`. `from` is the agent's source address. */
  async verify(node: NodeRecord, report: EngineReport, from: string | null): Promise<boolean> {
    const { group, list, clock, log } = this.#options;
    const { dockerId } = report;
    const { nodes } = group.state.tables;
    const now = clock.monotonic();
    if (dockerId === null || now - (this.#changed.get(node.id) ?? -Infinity) < CHANGE_MS) return false;
    const holder = [...nodes.values()].find((one) => one.dockerId === dockerId);
    const why =
      holder !== undefined && holder.id !== node.id
        ? `that node ID belongs to ${holder.name}`
        : (await list.shows(dockerId))
          ? await this.#rejectionReason(node, dockerId, report, from)
          : 'the Swarm managers do not list that node ID';
    if (why === null) remember(this.#changed, node.id, now, nodes);
    if (why !== null && now - (this.#loggedAt.get(node.id) ?? -Infinity) > LOG_INTERVAL_MS) {
      log(`engine: rejected the Swarm node ID reported by ${node.name}: ${why}`);
      remember(this.#loggedAt, node.id, now, nodes);
    }
    return why === null;
  }

  async #rejectionReason(
    node: NodeRecord,
    dockerId: string,
    { proof, tokens }: EngineReport,
    from: string | null,
  ): Promise<string | null> {
    const { group, clock, list } = this.#options;
    // The list and the root certificates come from the leader's own engine, which may have founded another swarm.
    if (tokens !== null && tokens.swarmId !== group.state.tables.swarm?.swarmId) return 'it manages another swarm';

    if (proof === null)
      return hasUniqueAddress(dockerId, from, list.nodes, node, [...group.state.tables.nodes.values()])
        ? null
        : 'it sent no proof, and its address does not identify it';
    const claim = {
      cluster: group.state.tables.cluster?.id ?? '',
      node: node.id,
      dockerId,
      nonce: this.nonceOf(node.id),
    };
    const swarm = await this.#currentSwarm();
    return swarm === null
      ? "Docker's root CA certificates are unavailable"
      : proofProblem(proof, claim, swarm, clock.now());
  }

  #currentSwarm(): Promise<ProvenSwarm | null> {
    const { engine, clock } = this.#options;
    const now = clock.monotonic();
    if (this.#swarm === null || now - this.#swarm.at > ROOTS_MS.cache)
      this.#swarm = { at: now, found: engine.tokens(AbortSignal.timeout(ROOTS_MS.timeout)).catch(() => null) };
    return this.#swarm.found;
  }
}

/** Loopback, unspecified and empty addresses, which identify no machine. */
const NON_IDENTIFYING = /^(127\.|::1$|0\.0\.0\.0$|$)/;

/** Whether the agent's address belongs to this node alone, in both Docker and belt. Behind NAT it does not. Pure. */
export function hasUniqueAddress(
  dockerId: string,
  from: string | null,
  docker: readonly Pick<EngineNode, 'id' | 'address'>[],
  node: Pick<NodeRecord, 'id'>,
  nodes: readonly Pick<NodeRecord, 'id' | 'address' | 'publicIpv4' | 'privateIpv4'>[],
): boolean {
  const sourceAddress = (from ?? '').replace(/^::ffff:/, '');
  if (NON_IDENTIFYING.test(sourceAddress)) return false;
  const atAddress = docker.filter(({ address }) => address === sourceAddress);
  const others = nodes.filter(
    ({ id, address, publicIpv4, privateIpv4 }) =>
      id !== node.id && [address.replace(/:\d+$/, ''), publicIpv4, privateIpv4].includes(sourceAddress),
  );
  return others.length === 0 && atAddress.length === 1 && atAddress[0]?.id === dockerId;
}
