import * as v from 'valibot';

import { gauge, type Metric } from '../../planning/metrics/exposition.ts';
import { journalEntries } from '../control/journal.ts';
import type { NodeRow } from '../../schemas/shapes.ts';
import { backupStatus } from '../store/backup-schedule.ts';
import type { ReplicatedState } from '../store/state.ts';
import { readRecord, readPagedRecord } from '../store/operator-records.ts';
import { DataEntry } from '../../planning/volumes/copies.ts';
import { problemMetric } from '../../planning/metrics/problems.ts';
import { OPEN_PROBLEMS_RECORD, OpenProblems } from '../../schemas/open-problems.ts';

const Groups = v.object({
  groups: v.record(v.string(), v.unknown()),
  history: v.object({ paused: v.record(v.string(), v.unknown()) }),
});
const Lease = v.object({ command: v.string(), since: v.string() });
const Activity = v.object({ active: v.nullable(v.string()), problem: v.nullable(v.string()) });
const Health = v.object({
  heals: v.boolean(),
  succeededAt: v.nullable(v.number()),
  duties: v.record(v.string(), v.string()),
});

const seconds = (time: string | null | undefined): number => Date.parse(time ?? '') / 1000;

/** `nodes` is null on a follower, which does not know the status of workers. `now` is in ms since 1970. */
export function clusterMetrics(state: ReplicatedState, nodes: readonly NodeRow[] | null, now: number): Metric[] {
  const groups = readRecord(state, 'groups', Groups);
  return [
    ...(nodes === null ? [] : nodeMetrics(nodes)),
    ...backupMetrics(state, now),
    volumeBackupMetric(state, now),
    gauge(
      'belt_group_paused',
      'Whether healing and updates of the group are paused.',
      Object.keys(groups?.groups ?? {}).map((group) => [
        { group },
        Number(groups?.history.paused[group] !== undefined),
      ]),
    ),
    ...controllerMetrics(state),
  ];
}

function controllerMetrics(state: ReplicatedState): Metric[] {
  const lease = readRecord(state, 'lease', Lease);
  const activity = readRecord(state, 'controller-activity', Activity);
  const health = activity?.active == null ? null : readRecord(state, 'controller-health', Health);
  const open = health && readRecord(state, OPEN_PROBLEMS_RECORD, OpenProblems);
  return [
    problemMetric(open?.severities ?? {}, open?.causes),
    gauge(
      'belt_controller_last_success_timestamp_seconds',
      'When a check of the controller on the managers last succeeded, or 0 if none has.',
      health && (health.succeededAt ?? 0) / 1000,
    ),
    gauge(
      'belt_controller_failing',
      "Whether the controller's last check, or one of its schedules or notifications, failed.",
      health && Number(activity?.problem !== null || Object.keys(health.duties).length > 0),
    ),
    gauge(
      'belt_controller_last_check_timestamp_seconds',
      'When belt keep last began a check. Absent if another command has taken the cluster lock since.',
      lease?.command === 'keep' && health?.heals !== false ? seconds(lease.since) : null,
    ),
  ];
}

function nodeMetrics(nodes: readonly NodeRow[]): Metric[] {
  const counts = ['manager', 'worker'].flatMap((role) =>
    ['ready', 'down', 'unknown'].map(
      (state) => [{ role, state }, nodes.filter((node) => node.role === role && node.status === state).length] as const,
    ),
  );
  return [
    gauge('belt_nodes', 'Number of nodes by role and state.', counts),
    gauge(
      'belt_node_up',
      "Whether the node's agent is connected to the leader.",
      nodes.map(({ name, role, status }) => [
        { node: name, role },
        status === 'unknown' ? null : Number(status === 'ready'),
      ]),
    ),
  ];
}

const Backups = v.object({
  schedule: v.nullable(v.object({ everyMs: v.number() })),
  problem: v.nullable(v.string()),
  lastComplete: v.nullable(v.object({ takenAt: v.number() })),
});

function backupMetrics(state: ReplicatedState, now: number): Metric[] {
  const schedule = backupStatus(state.tables);
  const manual = journalEntries(state, Number.POSITIVE_INFINITY).find(
    (entry) => entry.action === 'swarm backup' && entry.state === 'done',
  );
  const backups = readRecord(state, 'backups', Backups);
  const complete = (backups?.lastComplete?.takenAt ?? 0) / 1000;
  // Under a schedule of `belt backup`, a backup without data must not silence the alert.
  const last = backups?.schedule
    ? complete
    : Math.max(complete, seconds(schedule?.last?.at) || 0, seconds(manual?.intendedAt) || 0);
  // A schedule of an earlier release no longer runs. Its interval makes the alert fire.
  const active = backups?.schedule ?? schedule;
  return [
    gauge('belt_backup_last_success_timestamp_seconds', 'Time of the last backup, or 0 if none is known.', last),
    gauge(
      'belt_backup_complete_age_seconds',
      'Seconds since the last complete backup.',
      complete === 0 ? null : now / 1000 - complete,
    ),
    gauge('belt_backup_interval_seconds', 'Interval of the backup schedule.', active && active.everyMs / 1000),
    gauge(
      'belt_backup_failing',
      'Whether the last scheduled backup failed.',
      active && Number(Boolean(backups?.problem)),
    ),
  ];
}

function volumeBackupMetric(state: ReplicatedState, now: number): Metric {
  const samples = (readPagedRecord(state, 'data', DataEntry) ?? []).flatMap(({ name: volume, copies }) =>
    copies.flatMap(({ node, state: copyState, backup }) =>
      copyState === 'current' && backup !== null ? [[{ volume, node }, (now - backup.at) / 1000] as const] : [],
    ),
  );
  return gauge('belt_volume_backup_age_seconds', 'Seconds since the last backup of the volume or bind mount.', samples);
}
