/** Warns about settings without effect, for the commands that have no plan. */
import { dottedKey, type Settings } from '../../config/settings.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { SILENT } from '../../workspace/listener.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import {
  type ClusterSettings,
  hostNotices,
  isAllowFrom,
  ownServerNotices,
  unchangedMachineNotices,
  unusedKeyNotices,
} from './setting-notices.ts';

function clusterWith(ws: WorkspaceView, settings: Settings): ClusterSettings {
  const machines = Object.values(ws.cluster().state.machines);
  return { settings, machines, drivers: [...new Set([settings.driver, ...machines.map(({ driver }) => driver)])] };
}

/** The operator of an empty cluster may select the driver last. */
const hasDriver = ({ settings, machines }: ClusterSettings): boolean =>
  settings.driverSource !== 'default' || machines.length > 0;

interface StoredKeys {
  /** The keys that were given a value. */
  readonly set: readonly string[];
  /** The keys that were set or removed, if that changed the configuration. */
  readonly changed?: readonly string[];
  /** Null if the former configuration was invalid. */
  readonly before?: Settings | null;
}

/** Call it after the keys are stored. */
export async function reportSettings(ws: WorkspaceView, { set, changed = [], before }: StoredKeys): Promise<void> {
  const settings = await ws.with({}, { listener: SILENT }).settings().catch(failureIn);
  if (isBeltError(settings)) return;

  const cluster = clusterWith(ws, settings);
  const concernsAccess = set.some((key) => isAllowFrom(key) || key === 'generic.hosts');
  const notices = [
    ...(hasDriver(cluster) ? unusedKeyNotices(set, cluster) : []),
    ...(concernsAccess ? ownServerNotices(cluster) : []),
    ...unchangedMachineNotices(changed, cluster, ['new', 'fixed', 'replaces']),
    ...(before == null ? [] : hostNotices(before, cluster)),
  ];
  for (const notice of notices) ws.tell('setting_without_effect', notice);
}

/** Includes the keys of `.belt.yml`, but no environment variables, which may be meant for other programs. */
export function reportUnusedSettings(ws: WorkspaceView, settings: Settings): void {
  const cluster = clusterWith(ws, settings);
  if (!hasDriver(cluster)) return;

  const keys = [[null, settings.top] as const, ...Object.entries(settings.blocks)].flatMap(([block, values]) =>
    Object.entries(values).flatMap(([key, { fromFile, fromCluster }]) =>
      fromFile || fromCluster ? dottedKey({ block, key }) : [],
    ),
  );
  for (const notice of [...unusedKeyNotices(keys, cluster), ...ownServerNotices(cluster)])
    ws.tell('setting_without_effect', notice);
}

/** For a command that applies the firewall rules. */
export async function reportUnprotectedServers(ws: WorkspaceView): Promise<void> {
  for (const notice of ownServerNotices(clusterWith(ws, await ws.settings())))
    ws.tell('setting_without_effect', notice);
}
