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
const RESPONSE_TIMEOUT_MS = 10_000;

export class ScheduledBackups {
  readonly runner: BackupRunner;
  readonly scheduler: BackupScheduler;
  readonly #reconciler: Reconciler;
  readonly #stop = new AbortController();

  constructor(options: ScheduledBackupsOptions) {
    const { group, clock, log, peers } = options;
    this.runner = new BackupRunner({ ...options, signal: this.#stop.signal });
    this.scheduler = new BackupScheduler({
      ...options,
      requestBackup: async (manager, request) =>
        manager.id === group.id
          ? this.runner.start({ ...request, drop: [...request.drop], stray: [...(request.stray ?? [])] })
          : peers.call(manager, 'member.backup', request, { timeoutMs: RESPONSE_TIMEOUT_MS }),
    });
    // A backup can take minutes, so a separate reconciler keeps it from blocking Raft or engine changes.
    this.#reconciler = new Reconciler({ clock, group, log, steps: false, also: [() => this.scheduler.work()] });
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#reconciler.stop();
  }
}
