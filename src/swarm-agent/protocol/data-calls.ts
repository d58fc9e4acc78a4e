/** The calls about node-local data: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import { type CallSpec, emptyObject } from './call-spec.ts';
import { Count, Id, MachineName } from '../../schemas/shapes.ts';
import { JOURNAL_CALLS } from './journal-calls.ts';

export const DATA_LIMITS = {
  /** Items in the answer to `node.data`. */
  items: 2_000,
  /** Characters of one report as JSON. Each manager keeps one report per node. */
  reportSize: 16_384,
  /** Reports in one answer. */
  page: 200,
  /** Host paths that an agent remembers, or is asked about. */
  paths: 500,
} as const;

const HostPath = v.pipe(v.string(), v.maxLength(4096));

const Item = v.object({
  kind: v.picklist(['volume', 'anonymous', 'bind']),
  name: HostPath,
  stack: v.optional(v.pipe(v.string(), v.maxLength(128))),
  skipsBackup: v.optional(v.literal(true)),
  disk: v.optional(v.pipe(v.string(), v.uuid())),
  bornAt: v.optional(v.pipe(Count, v.maxValue(8.64e15))),
  bytes: v.nullable(Count),
  ignored: v.nullable(v.picklist(['empty', 'disposable', 'network'])),
  users: v.pipe(
    v.array(
      v.object({
        name: v.pipe(v.string(), v.maxLength(128)),
        kind: v.picklist(['service', 'container']),
        disposable: v.boolean(),
        skipsBackup: v.optional(v.literal(true)),
      }),
    ),
    v.maxLength(8),
    v.readonly(),
  ),
});

const scan = { items: v.pipe(v.array(Item), v.maxLength(DATA_LIMITS.items), v.readonly()), omitted: Count };

/** A node's last report. `at` is when a manager received it, ms since 1970. */
export const DataReport = v.object({ name: MachineName, at: v.pipe(Count, v.maxValue(8.64e15)), ...scan });
export type DataReport = v.InferOutput<typeof DataReport>;

/** A position in one manager's list of reports. `instance` changes when that manager restarts. */
const Cursor = v.object({ instance: Id, sequence: Count });
export type ReportCursor = v.InferOutput<typeof Cursor>;

export const DATA_CALLS = {
  /** `paths`: host paths that services may write to, checked even if no container on this node uses them. */
  'node.data': {
    plane: 'node',
    roles: ['operator', 'reader', 'deployer'],
    write: false,
    params: v.object({ paths: v.optional(v.pipe(v.array(HostPath), v.maxLength(DATA_LIMITS.paths)), []) }),
    // The CLI and the controller of 0.8.0 require `knowsDisks` before they use a disk.
    result: v.object({ engine: v.boolean(), knowsDisks: v.optional(v.boolean()), ...scan }),
    does: 'list the volumes and bind mounts on this node',
  },
  /** Reports are not written to the Raft log. Managers copy them from each other with this call. */
  'node.data-reports': {
    plane: 'node',
    roles: ['operator', 'reader', 'manager', 'deployer'],
    write: false,
    params: v.object({
      after: v.optional(v.nullable(Cursor), null),
      names: v.optional(v.pipe(v.array(MachineName), v.maxLength(DATA_LIMITS.page))),
    }),
    result: v.object({ reports: v.pipe(v.array(DataReport), v.maxLength(DATA_LIMITS.page)), next: Cursor }),
    does: 'list the last data reports that this manager has',
  },
  'node.data-record': {
    plane: 'node',
    roles: ['operator', 'reader'],
    write: false,
    params: v.object({
      name: v.optional(
        v.pipe(
          v.string(),
          v.regex(
            /^((data|volume-backup-list|machines)(-\d{1,3})?|volume-backups|backups|facts|disks|domains|groups)$/,
          ),
        ),
        'data',
      ),
    }),
    result: v.object({ text: v.nullable(v.string()), revision: Count }),
    does: "read this manager's copy of the records of data, backups, facts, machines and groups",
  },
  'node.journal': {
    ...JOURNAL_CALLS['cluster.journal'],
    plane: 'node',
    does: "read this manager's copy of the journal",
  },
  'member.data': {
    plane: 'node',
    roles: ['manager', 'worker'],
    write: false,
    params: v.pipe(
      v.object(scan),
      v.check((report) => JSON.stringify(report).length <= DATA_LIMITS.reportSize, 'is too large'),
    ),
    result: emptyObject,
    does: "report the data on the caller's own node",
  },
} as const satisfies Record<string, CallSpec>;
