/** The dashboard's only access to the cluster. Tests and the benchmark replace it with a simulation. */
import { existsSync, statSync } from 'node:fs';

import type { Machine } from '../../../machines/machine.ts';
import { readCurrent } from '../../../state/home.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { type Listener, SILENT } from '../../../workspace/listener.ts';
import { requireCluster } from '../../../workspace/require-cluster.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import { type WorkspaceView, type ClusterView, Workspace } from '../../../workspace/workspace.ts';
import { localBackups } from '../../backup-store/backup-age.ts';
import type { BackupView, BalancerView, VolumeView } from '../model.ts';
import { type Examination, readDoctor } from './doctor.ts';
import { followLogs, type LogRequest, logMessage } from './logs.ts';
import { type Prices, readPrices } from './prices.ts';
import type { BackupState } from '../../../swarm/backups/record.ts';
import { readBackups, readBalancers, readVolumes } from './resources.ts';
import { refreshInventory } from '../../../workspace/inventory/refresh.ts';
import type { BeltError } from '../../../errors.ts';
import { diagnoseOutage, type Outage } from '../../recovery/recover/explain-outage.ts';

/** What the cluster's files on this computer record. */
export interface Inventory {
  /** Differs between clusters of the same name. */
  readonly id: string;
  readonly machines: Readonly<Record<string, Machine>>;
  /** Whether a command without `--cluster` selects this cluster. */
  readonly isCurrent: boolean;
  /** When the newest backup in the cluster's folder was written. */
  readonly backupAt: number | null;
}

/** Runs `act` on connections that stay open between calls. */
export type Session = <T>(act: (swarm: Swarm) => Promise<T>) => Promise<T>;

export interface ClusterAccess {
  readonly name: string;
  /** What the checks know of this computer. */
  readonly workspace: WorkspaceView;
  inventory(): Inventory;
  /** Each session has its own connections and its own view of the managers. They close when `signal` fires. */
  session(signal: AbortSignal): Session;
  prices(): Promise<Prices>;
  volumes(swarm: Swarm, previous: readonly VolumeView[] | null): Promise<VolumeView[]>;
  /** `state` is the cluster's record, or the failure to read it. */
  backups(state: BackupState | BeltError | null): Promise<readonly BackupView[]>;
  balancers(): Promise<readonly BalancerView[]>;
  doctor(): Promise<Examination>;
  /** The diagnosis of `belt recover` for a lost quorum. Null if it has found no cause in time. */
  outage(): Promise<Outage | null>;
  followLogs(request: LogRequest): Promise<void>;
}

/** A running command rewrites the cluster's files many times. Each reload reconnects, so it waits up to this long. */
const HOLD_MS = 60_000;

/** Throws `unknown_cluster`. */
export function accessCluster(origin: Workspace): ClusterAccess {
  const { name, files } = requireCluster(origin);
  // The name is pinned, so that `belt use` in another terminal does not switch the page. Nothing prints or prompts.
  const workspace = (signal: AbortSignal, listener: Listener = SILENT): Workspace =>
    new Workspace(
      { ...origin.ports, signal },
      listener,
      { ...origin.choice, cluster: name },
      origin.command,
      origin.consents,
    );
  const ws = workspace(origin.signal);
  const watched = [files.state, files.operatorCertificate, files.caCertificate];
  let last: { readonly stamp: string; readonly view: ClusterView; readonly at: number } | null = null;
  /** Returns the same object until another command changes the cluster's files. */
  const cluster = (): ClusterView => {
    const stamp = watched.map(modifiedAt).join();
    const isHeld = last !== null && existsSync(files.lock) && Date.now() - last.at < HOLD_MS;
    if (last !== null && (last.stamp === stamp || isHeld)) return last.view;

    // If the cluster has been removed, the lock of its successor must not bring the former view back.
    last = null;
    last = { stamp, view: requireCluster(ws), at: Date.now() };
    return last.view;
  };
  return {
    name,
    workspace: ws,
    inventory() {
      const newestBackup = localBackups(files).at(-1);
      const { state } = cluster();
      return {
        id: state.cluster.id,
        machines: state.machines,
        isCurrent: readCurrent(ws.home).cluster === name,
        backupAt: newestBackup === undefined ? null : modifiedAt(newestBackup),
      };
    },
    session: (signal) => openSession(workspace(AbortSignal.any([ws.signal, signal])), cluster),
    prices: () => readPrices(ws, Object.values(cluster().state.machines)),
    volumes: (swarm, previous) => readVolumes(swarm, ws.signal, previous),
    backups: (state) => readBackups(ws, state),
    balancers: () => readBalancers(ws),
    doctor: () => refreshInventory(ws, 'shared').then(() => readDoctor(ws, cluster())),
    // A dry run takes no lock, which could delay a recovery.
    outage: () => diagnoseOutage(workspace(origin.signal).with({ dryRun: true })),
    followLogs(request) {
      const report: Listener['tell'] = ({ code, message }) => {
        // That notice suggests a flag, and the page always shows only the last lines.
        if (code !== 'logs_shortened') void request.onEntry(logMessage(request.target, message));
      };
      return followLogs(workspace(request.signal, { ...SILENT, tell: report }), request);
    },
  };
}

const modifiedAt = (file: string): number | null => statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? null;

/** Reconnects after the cluster's files change, to pick up new machines and renewed certificates. */
function openSession(ws: Workspace, cluster: () => ClusterView): Session {
  let open: { readonly view: ClusterView; readonly swarm: Promise<Swarm>; readonly close: () => void } | null = null;
  ws.signal.addEventListener('abort', () => open?.close(), { once: true });
  return async (act) => {
    ws.signal.throwIfAborted();
    const view = cluster();
    if (open?.view !== view) {
      open?.close();
      const [swarm, closed] = [Promise.withResolvers<Swarm>(), Promise.withResolvers<void>()];
      open = { view, swarm: swarm.promise, close: closed.resolve };
      withSwarm(ws, view, (opened) => {
        opened.followManagers();
        swarm.resolve(opened);
        return closed.promise;
      }).catch((error: unknown) => {
        open = null;
        swarm.reject(error);
      });
    }
    return act(await open.swarm);
  };
}
