/** Logs in to the nodes that had data in the last backup, while this backup still lists the data. */
import { eachOf } from '../../../concurrency/fan-out.ts';
import { HeadStart } from '../../../concurrency/head-start.ts';
import { BeltError } from '../../../errors.ts';
import type { BackupManifest } from '../../../planning/backups/manifest.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import type { VolumeAccess } from '../../volumes/volume-access.ts';
import { isAgentReady } from '../../../planning/nodes/liveness.ts';

const NODES_MAX = 4;
/** An older session may have lost its connection unnoticed, ms. */
const FRESH_MS = 30_000;

export class EarlySessions implements AsyncDisposable {
  readonly #nodes: VolumeAccess;
  readonly #sessions = new Map<string, HeadStart<NodeVolumes>>();
  readonly #startedAt = performance.now();
  #ready: Promise<string[]> | undefined;

  constructor(nodes: VolumeAccess, last: BackupManifest | undefined) {
    this.#nodes = nodes;
    const names = [...new Set(last?.data.map(({ node }) => node))];
    for (const name of names.slice(0, NODES_MAX)) this.#sessions.set(name, new HeadStart(this.#openIfUp(name)));
  }

  /** Like {@link VolumeAccess.open}. */
  async open(name: string): Promise<NodeVolumes> {
    const isFresh = performance.now() - this.#startedAt < FRESH_MS;
    const early = isFresh ? this.#sessions.get(name)?.take() : undefined;
    return (await early?.catch(() => undefined)) ?? this.#nodes.open(name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await eachOf([...this.#sessions.values()], (session) => session[Symbol.asyncDispose]());
  }

  /** A login to a node that is down would take long to fail, and the backup does not need it. */
  async #openIfUp(name: string): Promise<NodeVolumes> {
    const { reachable } = await this.#nodes.swarm.survey();
    if (reachable.includes(name) || (await this.#readyNodes()).includes(name)) return this.#nodes.open(name);
    throw new BeltError('unreachable', `${name} is not ready`, { machine: name });
  }

  #readyNodes(): Promise<string[]> {
    this.#ready ??= this.#nodes.swarm
      .cluster('cluster.nodes', {})
      .then(({ nodes }) => nodes.filter(isAgentReady).map(({ name }) => name));
    return this.#ready;
  }
}
