/** Node-local data: what exists on one node only, and is lost with its machine. Pure. */

/** The label that describes the data of a volume, service or container. */
const DATA_LABEL = 'belt.data';

export function isDisposable(labels: Readonly<Record<string, string>> | null | undefined): boolean {
  return labels?.[DATA_LABEL]?.toLowerCase() === 'disposable';
}

/** Whether labels state that several tasks may write to the data at the same time. It stays protected. */
export function isShareable(labels: Readonly<Record<string, string>> | null | undefined): boolean {
  return labels?.[DATA_LABEL]?.toLowerCase() === 'shared';
}

/** Whether labels state that replicas have a separate copy of the data on each node, on purpose. */
export function isPerNode(labels: Readonly<Record<string, string>> | null | undefined): boolean {
  return labels?.[DATA_LABEL]?.toLowerCase() === 'per-node';
}

/** Whether labels opt the data out of backups. It stays protected. */
export const skipsBackup = (labels: Readonly<Record<string, string>> | null | undefined): true | undefined =>
  labels?.['belt.backup'] === 'false' || undefined;

/** A service or a standalone container that mounts an item. */
export interface DataUser {
  readonly name: string;
  readonly kind: 'service' | 'container';
  /** Whether the container has the opt-out label. A node does not see the labels of services. */
  readonly disposable: boolean;
  readonly skipsBackup?: true | undefined;
}

/** A volume or a host path on one node. */
export interface DataItem {
  readonly kind: 'volume' | 'anonymous' | 'bind';
  /** The volume's name, or the host path of a bind mount. */
  readonly name: string;
  /** The stack in a volume's labels. */
  readonly stack?: string | undefined;
  /** Null if the size was not measured. */
  readonly bytes: number | null;
  /** Why the item needs no protection; null if it does. */
  readonly ignored: 'empty' | 'disposable' | 'network' | null;
  readonly users: readonly DataUser[];
  /** Whether the volume itself has the label `belt.backup=false`. */
  readonly skipsBackup?: true | undefined;
  /** When its directory was created, ms since 1970. Missing if the file system or the agent does not report that. */
  readonly bornAt?: number | undefined;
  /** The key of the cloud disk that the volume mounts. */
  readonly disk?: string | undefined;
}

/** Data stays in backups as long as one of its users requires that. */
export function isLeftOut({ skipsBackup: isLabeled, users }: Pick<DataItem, 'skipsBackup' | 'users'>): boolean {
  const keepers = users.filter(({ disposable }) => !disposable);
  return isLabeled === true || (keepers.length > 0 && keepers.every((user) => user.skipsBackup));
}

/** The result of one scan of a node. */
export interface DataScan {
  readonly items: readonly DataItem[];
  /** Items that need protection but did not fit in the list. */
  readonly omitted: number;
}

/** What belt knows about the data on one machine. */
export type NodeData =
  /** The node answered just now. */
  | ({ readonly source: 'live' } & DataScan)
  /** The node is unreachable. This is its last report, received `at` ms since 1970. */
  | ({ readonly source: 'report'; readonly at: number } & DataScan)
  /** The node is unreachable and has no report. */
  | { readonly source: 'unknown'; readonly cause: string }
  /** The machine never had an engine, or no longer exists. */
  | { readonly source: 'none' };

/** Keeps at most `limit` items, those that need protection first. */
export function limitScan({ items, omitted }: DataScan, limit: number): DataScan {
  if (items.length <= limit) return { items, omitted };
  const protectedItems = items.filter(({ ignored }) => ignored === null);
  return {
    items: [...protectedItems, ...items.filter(({ ignored }) => ignored !== null)].slice(0, limit),
    omitted: omitted + Math.max(0, protectedItems.length - limit),
  };
}
