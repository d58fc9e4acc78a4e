/** Scheduled backups. The leader runs the schedule and asks one manager to create each backup. */
import type { ManagerConnections } from '../rpc/manager-connections.ts';
import { BackupScheduler, type BackupSchedulerOptions } from './backup-scheduler.ts';
import { BackupRunner, type BackupRunnerOptions } from './backup-runner.ts';
import { Reconciler } from './raft-reconciler.ts';

export interface ScheduledBackupsOptions
  extends Omit<BackupRunnerOptions, 'signal'>,
    Pick<BackupSchedulerOptions, 'reachable'> {
  readonly peers: ManagerConnections;
}

/** How long a manager may take to report its progress, in ms. */
const ANSWER_MS = 10_000;

export class ScheduledBackups {
  readonly maker: BackupRunner;
  readonly keeper: BackupScheduler;
  readonly #reconciler: Reconciler;
  readonly #stop = new AbortController();

  constructor(options: ScheduledBackupsOptions) {
    const { group, clock, log, peers } = options;
    this.maker = new BackupRunner({ ...options, signal: this.#stop.signal });
    this.keeper = new BackupScheduler({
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
