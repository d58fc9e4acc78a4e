/** Scheduled backups. The leader runs the schedule and asks one manager to create each backup. */
import type { ManagerConnections } from '../rpc/manager-connections.ts';
import { BackupKeeper, type BackupKeeperOptions } from './backup-keeper.ts';
import { BackupMaker, type BackupMakerOptions } from './backup-maker.ts';
import { Reconciler } from './raft-reconciler.ts';

export interface ScheduledBackupsOptions
  extends Omit<BackupMakerOptions, 'signal'>,
    Pick<BackupKeeperOptions, 'reachable'> {
  readonly peers: ManagerConnections;
}

/** How long a manager may take to report its progress, in ms. */
const ANSWER_MS = 10_000;

export class ScheduledBackups {
  readonly maker: BackupMaker;
  readonly keeper: BackupKeeper;
  readonly #reconciler: Reconciler;
  readonly #stop = new AbortController();

  constructor(options: ScheduledBackupsOptions) {
    const { group, clock, log, peers } = options;
    this.maker = new BackupMaker({ ...options, signal: this.#stop.signal });
    this.keeper = new BackupKeeper({
      ...options,
      ask: async (manager, order) =>
        manager.id === group.id
          ? this.maker.make({ ...order, drop: [...order.drop], stray: [...(order.stray ?? [])] })
          : peers.call(manager, 'member.backup', order, { timeoutMs: ANSWER_MS }),
    });
    // A backup can take minutes, so a separate reconciler keeps it from blocking Raft or engine changes.
    this.#reconciler = new Reconciler({ clock, group, log, steps: false, also: [() => this.keeper.work()] });
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#reconciler.stop();
  }
}
