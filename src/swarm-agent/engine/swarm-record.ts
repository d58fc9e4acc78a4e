/**
 * What the cluster plane keeps of Docker's swarm beside its nodes: who formed it, of which epoch it is, and what it
 * went on without.
 */
import { hash } from 'node:crypto';

import type { RaftGroup } from '../member/group.ts';
import type { EngineReport } from '../protocol/engine-report.ts';
import type { Change } from '../store/commands.ts';
import type { Sealer } from '../store/sealer.ts';
import { chosenPools, isMoving, LEFT_BEHIND, leaveBehind, LOCKED_BY } from '../store/engine-settings.ts';
import type { EngineNode, EngineTokens } from './engine.ts';
import { RESTORE_SETTINGS } from '../store/backup.ts';

const KEY = { founder: 'engine.founder', epoch: 'engine.epoch', byHand: 'engine.by-hand' } as const;
/** So many are remembered: an engine that was removed long before and still stands there can be told by hand. */
const REMEMBERED = 10_000;
/** Managers of a swarm made by hand that are remembered: far more than Docker's Raft bears. */
const BY_HAND_MAX = 256;

/** A name that gives a key of 256 random bits not away. */
const nameOf = (key: string): string => hash('sha256', key).slice(0, 16);

/** Whether belt found Docker's swarm instead of creating it. Unknown after a restore, which always finds one. */
export const isAdopted = ({ state: { tables } }: RaftGroup): boolean | undefined =>
  tables.settings.has(RESTORE_SETTINGS.begun) ? undefined : tables.settings.has(KEY.byHand);

export class SwarmRecorder {
  readonly #group: RaftGroup;
  readonly #sealer: () => Sealer;

  constructor(group: RaftGroup, sealer: () => Sealer) {
    this.#group = group;
    this.#sealer = sealer;
  }

  /** The node that forms the swarm. */
  get founder(): string | null {
    return this.#value(KEY.founder);
  }

  /** How the swarm is to be formed: by which node, and from where its overlay networks take their addresses. */
  get chosen(): { readonly founder: string | null; readonly pools: readonly string[] } {
    return { founder: this.founder, pools: chosenPools(this.#group.state.tables) };
  }

  /** Refused where another leader chose meanwhile. */
  choose(founder: string): Change {
    return {
      type: 'setting.set',
      key: KEY.founder,
      value: founder,
      ifRevision: this.#group.state.tables.settings.get(KEY.founder)?.revision ?? 0,
    };
  }

  /** Whether Docker's half of the agents' latest reform is done. */
  get current(): boolean {
    return Number(this.#value(KEY.epoch) ?? 0) >= this.#group.epoch;
  }

  markCurrent(): Change {
    return { type: 'setting.set', key: KEY.epoch, value: String(this.#group.epoch) };
  }

  /** Whether an engine that says it stands in the swarm as `dockerId` was left behind. */
  wasLeftBehind(dockerId: string): boolean {
    return this.#value(LEFT_BEHIND + dockerId) !== null;
  }

  leftBehind(docker: readonly EngineNode[]): string[] {
    return docker.map(({ id }) => id).filter((id) => this.wasLeftBehind(id));
  }

  /** Nodes whose engines have to leave as what they are in the swarm, and join anew. */
  leaving(): string[] {
    const { tables } = this.#group.state;
    return [...tables.nodes.values()].filter((node) => isMoving(tables, node)).map(({ id }) => id);
  }

  async sendAway(node: string, request: string): Promise<void> {
    const dockerId = this.#group.state.tables.nodes.get(node)?.dockerId ?? null;
    if (dockerId !== null) await this.#group.write(request, { type: 'all', changes: this.leaveBehind([dockerId]) });
  }

  /** {@link leaveBehind} for many, and the oldest forgotten that are too many. */
  leaveBehind(ids: readonly string[]): Change[] {
    if (ids.length === 0) return [];
    const old = [...this.#group.state.tables.settings.values()]
      .filter(({ key }) => key.startsWith(LEFT_BEHIND))
      .sort((a, b) => a.revision - b.revision);
    const tooMany = old.slice(0, Math.max(0, old.length + ids.length - REMEMBERED));
    return [...tooMany.map(({ key }): Change => ({ type: 'setting.remove', key })), ...ids.map(leaveBehind)];
  }

  /** The swarm as it is now, its tokens sealed. */
  formed(tokens: Omit<EngineTokens, 'trustRoot'>): Change {
    const sealed = this.#sealer();
    return {
      type: 'swarm.set',
      swarm: {
        swarmId: tokens.swarmId,
        workerToken: sealed.seal('swarm/worker', tokens.worker),
        managerToken: sealed.seal('swarm/manager', tokens.manager),
        unlockKey: null,
      },
    };
  }

  /** What changes with join tokens or an unlock key that a user rotated, or with Docker's root, which tokens name. */
  async rotated(tokens: EngineReport['tokens'] | undefined, unlockKey: () => Promise<string>): Promise<Change[]> {
    const { swarm } = this.#group.state.tables;
    if (tokens == null || swarm === null || swarm.swarmId !== tokens.swarmId) return [];
    const known = this.#sealer().open('swarm/worker', swarm.workerToken);
    const before = this.#value(LOCKED_BY) ?? '';
    const lock = tokens.autolock ? await unlockKey().then(nameOf, () => before) : '';
    return [
      ...(known === tokens.worker ? [] : [this.formed(tokens)]),
      ...(lock === before ? [] : [{ type: 'setting.set', key: LOCKED_BY, value: lock } as const]),
    ];
  }

  /** The swarm was made by hand, and who its managers are is to be looked at. */
  foundByHand(): Change {
    return { type: 'setting.set', key: KEY.byHand, value: '' };
  }

  /**
   * Docker's ids of the managers of a swarm made by hand, written down once, when it is seen first: no other node's
   * role rises by Docker's word.
   */
  async learnByHand(docker: readonly EngineNode[], request: string): Promise<ReadonlySet<string>> {
    if (this.#value(KEY.byHand) === '') {
      const managers = docker.filter(({ role }) => role === 'manager').map(({ id }) => id);
      const value = JSON.stringify(managers.slice(0, BY_HAND_MAX));
      await this.#group.write(request, { type: 'setting.set', key: KEY.byHand, value });
    }
    return new Set(JSON.parse(this.#value(KEY.byHand) || '[]') as string[]);
  }

  #value(key: string): string | null {
    return this.#group.state.tables.settings.get(key)?.value ?? null;
  }
}
