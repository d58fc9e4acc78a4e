/**
 * Sends volumes and image layers to new machines while Docker elects its leader. No volume is activated and no image
 * is published here. The restore repeats, and reports, any transfer that fails.
 */
import { pipeline } from 'node:stream/promises';
import pLimit from 'p-limit';

import { eachOf } from '../../../concurrency/fan-out.ts';
import { renderShell } from '../../../files/template.ts';
import { copyKey } from '../../../planning/recovery/decide-data.ts';
import { isBindPath } from '../../../planning/volumes/copies.ts';
import { holdsData } from '../../../swarm/backups/node-data.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import type { DataSource } from '../../backup/data/restore-copy.ts';
import type { VolumeCopy } from '../../../planning/volumes/restore.ts';
import type { Layers } from '../../images/push-images.ts';

type Source = VolumeCopy & { readonly open: () => Promise<DataSource | undefined> };
type OpenNode = (name: string, signal: AbortSignal) => Promise<NodeVolumes>;

export const NODE_CONCURRENCY = 4;

export class EarlyTransfers implements AsyncDisposable {
  /** The copies in which root found no data before their transfer, by `copyKey()`. */
  readonly empty = new Set<string>();
  readonly #open: OpenNode;
  readonly #slots = pLimit(NODE_CONCURRENCY);
  readonly #sessions = new Map<string, Promise<NodeVolumes>>();
  readonly #staged = new Map<string, VolumeCopy>();

  constructor(open: OpenNode) {
    this.#open = open;
  }

  async sendLayers(manager: string, layers: Layers, signal: AbortSignal): Promise<void> {
    const script = renderShell('volumes/layers.sh');
    const send = async ({ digest, size, open }: Layers[number]): Promise<void> => {
      const words = ['stage_layer', digest.slice('sha256:'.length), String(Math.ceil(size / 1024))];
      const node = await this.session(manager, signal);
      const { stream, ready, done } = await node.start('store a layer', words, { script });
      try {
        await ready;
        stream.stdout.resume();
        await Promise.race([pipeline(open(), stream.stdin, { signal }).then(() => done), done]);
      } finally {
        stream.close();
      }
    };
    await eachOf(layers, send, 2).catch(() => undefined);
  }

  /** Sends the volumes of one node in turn. A volume that is bound to a host path is left out, like a bind mount. */
  sendVolumes(sources: readonly Source[], report: (note: string) => void, signal: AbortSignal): Promise<void> {
    const stage = async ({ open, ...copy }: Source): Promise<void> => {
      signal.throwIfAborted();
      const backup = await open();
      if (backup === undefined || isBindPath(backup.source)) return;
      if (backup.consistency === 'dump' || backup.consistency === 'torn') return;

      const node = await this.session(copy.node, signal);
      if (await holdsData(node, backup.source)) return;

      this.empty.add(copyKey(copy));
      await backup.stage(node, report);
      this.#staged.set(copyKey(copy), copy);
    };
    return this.#slots(async () => {
      for (const source of sources) await stage(source).catch(() => undefined);
    });
  }

  /** Returns whether the copy is ready to activate. Call it after the transfers to its node, which share a lock. */
  async take(copy: VolumeCopy): Promise<boolean> {
    if (!this.#staged.delete(copyKey(copy))) return false;

    // The copy is not flushed yet. A session that still works shows that the machine has not restarted since.
    const node = await this.#sessions.get(copy.node);
    return (await node?.describe(copy.volume).catch(() => undefined)) !== undefined;
  }

  /** Deletes the copies that nobody has taken, such as outdated ones. */
  async discardRest(): Promise<void> {
    for (const copy of this.#staged.values())
      if (await this.take(copy))
        await (await this.#sessions.get(copy.node))?.discard(copy.volume).catch(() => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const session of this.#sessions.values())
      await session.then((node) => node[Symbol.asyncDispose]()).catch(() => undefined);
  }

  /** The one session on a node, which stays open until the restore's stage ends. */
  session(name: string, signal: AbortSignal): Promise<NodeVolumes> {
    const session = this.#sessions.get(name) ?? this.#open(name, signal);
    session.catch(() => undefined);
    this.#sessions.set(name, session);
    return session;
  }
}
