/** The page's copy of the cluster's state: one complete response, and then only the rows that change. */
import { createContext } from 'preact';
import { useContext, useEffect, useState } from 'preact/hooks';

import type { Freshness, SourceName, StateUpdate, Tables, TableUpdate } from '../model.ts';
import { ApiError, get, sleep } from './api.ts';

export type Connection = 'live' | 'disconnected' | 'unauthorized';

export interface Cluster extends Omit<StateUpdate, 'tables'>, Tables {
  readonly connection: Connection;
}

/** The pause between requests. A background tab only keeps its title and icon current. */
const PAUSE_MS = { visible: 400, hidden: 3_000, failed: 1_000 } as const;

/** Returns the same array if nothing has changed, so that memoized views are not recomputed. */
function merge<Row extends { name: string }>(old: readonly Row[], update: TableUpdate<Row>): readonly Row[] {
  if (update.isComplete) return update.rows;
  if (update.rows.length === 0) return old;
  const changed = new Map(update.rows.map((row) => [row.name, row]));
  return old.map((row) => changed.get(row.name) ?? row);
}

function apply(old: Cluster | null, { tables, ...rest }: StateUpdate): Cluster {
  return {
    ...rest,
    connection: 'live',
    nodes: merge(old?.nodes ?? [], tables.nodes),
    services: merge(old?.services ?? [], tables.services),
    releases: merge(old?.releases ?? [], tables.releases),
    volumes: merge(old?.volumes ?? [], tables.volumes),
    backups: merge(old?.backups ?? [], tables.backups),
    balancers: merge(old?.balancers ?? [], tables.balancers),
    domains: merge(old?.domains ?? [], tables.domains),
    journal: merge(old?.journal ?? [], tables.journal),
  };
}

/** Follows the cluster for the life of the page. `cluster` keeps the last known state while disconnected. */
export function useLiveCluster(): { readonly cluster: Cluster | null; readonly connection: Connection } {
  const [state, setState] = useState<ReturnType<typeof useLiveCluster>>({ cluster: null, connection: 'live' });
  useEffect(() => {
    const follow = async (): Promise<never> => {
      let cluster: Cluster | null = null;
      let clockOffset = 0;
      for (let since = 0; ;) {
        try {
          cluster = apply(cluster, await get<StateUpdate>(`/api/state?since=${since}`));
          [since, clockOffset] = [cluster.version, cluster.now - Date.now()];
          setState({ cluster, connection: 'live' });
          await sleep(document.hidden ? PAUSE_MS.hidden : PAUSE_MS.visible);
        } catch (error) {
          const connection = error instanceof ApiError && error.status === 401 ? 'unauthorized' : 'disconnected';
          // A restarted server counts its versions from the beginning.
          since = 0;
          setState({ cluster: cluster && { ...cluster, connection, now: Date.now() + clockOffset }, connection });
          await sleep(PAUSE_MS.failed);
        }
      }
    };
    void follow();
  }, []);
  return state;
}

export const ClusterContext = createContext<Cluster | null>(null);

/** For components inside the context's provider. */
export const useCluster = (): Cluster => useContext(ClusterContext) as Cluster;

/** Every source is stale while the page is disconnected. */
export function freshness({ sources, connection }: Cluster, name: SourceName): Freshness {
  return connection === 'live' ? sources[name] : { at: sources[name].at, stale: 'Disconnected from belt dashboard' };
}
