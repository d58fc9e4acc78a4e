/** Collects the metrics of this host, its tasks and its end of the mesh. */
import { statfsSync } from 'node:fs';

import type { Clock } from '../../concurrency/clock.ts';
import { gauge, type Metric } from '../../planning/metrics/exposition.ts';
import { askEngine } from '../engine/call.ts';
import type { Engine } from '../engine/engine.ts';
import { cached } from './cached.ts';
import { CONTAINERD_ROOT, realFolders } from '../engine/host-mounts.ts';
import { hostMetrics } from './host.ts';
import { kernelFileReader } from './kernel-files.ts';
import { meshMetrics, type SentBytes } from './mesh.ts';
import { ALL_TASKS, writtenFolders } from './service-folders.ts';
import { TaskCollector } from './tasks.ts';
import { programOutput } from '../../concurrency/subprocess.ts';

export interface CollectorPorts {
  readonly clock: Clock;
  readonly engine: Pick<Engine, 'socketPath' | 'dataRoot'>;
  /** The agent's own data directory. */
  readonly folder: string;
  readonly hasMesh: () => boolean;
}

/** A hung engine must not cost the host's metrics. */
const TIMEOUT_MS = 2_000;
/** Starting `wg` costs more than the rest of a scrape. */
const MESH_KEEP_MS = 60_000;

export class NodeCollector {
  readonly #ports: CollectorPorts;
  readonly #read = kernelFileReader();
  readonly #tasks: TaskCollector | null;
  readonly #mesh: () => Promise<Metric[]>;
  #deadline = AbortSignal.abort();
  #sent: SentBytes = new Map();
  #written: readonly string[] = [];

  constructor(ports: CollectorPorts) {
    const { socketPath } = ports.engine;
    this.#ports = ports;
    this.#tasks =
      socketPath === null
        ? null
        : new TaskCollector((path) => askEngine(socketPath, { method: 'GET', path }, this.#deadline), this.#read);
    this.#mesh = cached(ports.clock, MESH_KEEP_MS, () => this.#collectMesh());
  }

  /** Never rejects. `belt_collector_success` reports the collectors that failed. */
  async collect(): Promise<Metric[]> {
    const { clock, engine, folder, hasMesh } = this.#ports;
    this.#deadline = AbortSignal.timeout(TIMEOUT_MS);
    const mesh = hasMesh() ? await this.#mesh().catch(() => null) : undefined;
    // Tasks are read right before the host's clock, which dates their counters too.
    const [tasks, serviceFolders] = await Promise.all([
      this.#tasks?.collect().catch(() => null),
      this.#serviceFolders(),
    ]);
    const dataFolder = engine.socketPath === null ? folder : engine.dataRoot;
    const otherFolders = realFolders(engine.socketPath === null ? [] : [folder, CONTAINERD_ROOT]);
    const success = Object.entries({ tasks, mesh }).map(
      ([collector, metrics]) => [{ collector }, metrics === undefined ? null : Number(metrics !== null)] as const,
    );
    return [
      ...hostMetrics({
        read: this.#read,
        statfs: statfsSync,
        dataFolder,
        otherFolders,
        serviceFolders,
        now: clock.now(),
      }),
      ...(tasks ?? []),
      ...(mesh ?? []),
      gauge('belt_collector_success', 'Whether each collector succeeded.', success),
    ];
  }

  /** A full disk can hang the engine, so its last answer counts until the next one. */
  async #serviceFolders(): Promise<string[]> {
    const { socketPath, dataRoot } = this.#ports.engine;
    if (socketPath === null) return [];

    this.#written = await askEngine(socketPath, { method: 'GET', path: ALL_TASKS }, this.#deadline)
      .then(writtenFolders)
      .catch(() => this.#written);
    return [`${dataRoot}/volumes`, ...this.#written];
  }

  async #collectMesh(): Promise<Metric[]> {
    const dump = await programOutput('wg', ['show', 'belt0', 'dump'], { timeoutMs: TIMEOUT_MS, killSignal: 'SIGKILL' });
    const { metrics, sent } = meshMetrics(dump, this.#sent, this.#ports.clock.now() / 1000);
    this.#sent = sent;
    return metrics;
  }
}
