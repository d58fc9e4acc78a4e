/**
 * Sends volumes and image layers to new machines while Docker elects its leader. No volume is activated and no image
 * is published here. The restore repeats, and reports, any transfer that fails.
 */
import { pipeline } from 'node:stream/promises';

import { eachOf } from '../../concurrency/fan-out.ts';
import { renderShell } from '../../files/template.ts';
import { isBindPath } from '../../planning/volumes/copies.ts';
import { holdsData } from '../../swarm/backups/node-data.ts';
import type { NodeVolumes } from '../../swarm/volumes/node-volumes.ts';
import type { DataSource } from './restore-copy.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import type { Layers } from '../images/push-images.ts';

type Source = VolumeCopy & { readonly open: (() => Promise<DataSource>) | null };
type OpenNode = (name: string, signal: AbortSignal) => Promise<NodeVolumes>;

export const NODE_CONCURRENCY = 4;

const keyOf = ({ node, volume }: VolumeCopy): string => `${node} ${volume}`;

export class EarlyTransfers implements AsyncDisposable {
  /** Resolves when no more layers are being sent. */
  layers: Promise<unknown> = Promise.resolve();
  readonly #open: OpenNode;
  readonly #stop = new AbortController();
  readonly #sessions = new Map<string, Promise<NodeVolumes>>();
  readonly #staged = new Map<string, { readonly copy: VolumeCopy; readonly isStaged: Promise<boolean> }>();
  readonly #empty = new Set<string>();
  #volumes: Promise<unknown> = Promise.resolve();

  constructor(open: OpenNode) {
    this.#open = open;
  }

  sendLayers(manager: string, layers: Layers): void {
    const script = renderShell('volumes/layers.sh');
    const send = async ({ digest, size, open }: Layers[number]): Promise<void> => {
      const words = ['stage_layer', digest.slice('sha256:'.length), String(Math.ceil(size / 1024))];
      const { stream, ready, done } = await (await this.#session(manager)).start('store a layer', words, { script });
      try {
        await ready;
        stream.stdout.resume();
        await Promise.race([pipeline(open(), stream.stdin, { signal: this.#stop.signal }).then(() => done), done]);
      } finally {
        stream.close();
      }
    };
    this.layers = eachOf(layers, send, 2).catch(() => undefined);
  }

  /** Bind mounts are left out, because a staged copy of one could look like data in another. */
  sendVolumes(sources: readonly Source[], report: (note: string) => void): void {
    const stage = async ({ node: name, volume, open }: Source): Promise<boolean> => {
      this.#stop.signal.throwIfAborted();
      const backup = await open?.();
      if (backup === undefined || isBindPath(backup.source)) return false;
      const node = await this.#session(name);
      if (await holdsData(node, backup.source)) return false;
      this.#empty.add(keyOf({ node: name, volume }));
      await backup.stage(node, report);
      return true;
    };
    const jobs = sources.map((copy) => ({ copy, ...Promise.withResolvers<boolean>() }));
    for (const { copy, promise } of jobs) this.#staged.set(keyOf(copy), { copy, isStaged: promise });
    const stageAll = async (own: typeof jobs): Promise<void> => {
      for (const { copy, resolve } of own) resolve(await stage(copy).catch(() => false));
    };
    this.#volumes = eachOf([...Map.groupBy(jobs, ({ copy }) => copy.node).values()], stageAll, NODE_CONCURRENCY);
  }

  /** Whether root found no data in this volume before it began the transfer. */
  foundEmpty(copy: VolumeCopy): boolean {
    return this.#empty.has(keyOf(copy));
  }

  /** Waits for the transfers to the copy's node, which share a lock. Returns whether the copy is ready to activate. */
  async take(copy: VolumeCopy): Promise<boolean> {
    for (const one of this.#staged.values()) if (one.copy.node === copy.node) await one.isStaged;
    const staged = this.#staged.get(keyOf(copy));
    this.#staged.delete(keyOf(copy));
    if ((await staged?.isStaged) !== true) return false;
    // The copy is not flushed yet. A session that still works shows that the machine has not restarted since.
    return (await this.#session(copy.node)).describe(copy.volume).then(
      () => true,
      () => false,
    );
  }

  /** Deletes the copies that nobody has taken, such as outdated ones. */
  async discardRest(): Promise<void> {
    for (const { copy } of this.#staged.values())
      if (await this.take(copy)) await (await this.#session(copy.node)).discard(copy.volume).catch(() => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await Promise.all([this.layers, this.#volumes]);
    for (const session of this.#sessions.values())
      await session.then((node) => node[Symbol.asyncDispose]()).catch(() => undefined);
  }

  #session(name: string): Promise<NodeVolumes> {
    const session = this.#sessions.get(name) ?? this.#open(name, this.#stop.signal);
    this.#sessions.set(name, session);
    return session;
  }
}
