/** Notifications as a resource kind. Their duty reads the problems of every kind, so it is above the table. */
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { openProblemsRecord, testRecord, noticesRecord } from '../../swarm/notify/record.ts';
import { NOTIFY_CHECKS } from './problems.ts';

export const notifications: ResourceKind = {
  name: 'notifications',
  // `notify` is an ordinary setting, which the plan shows. Its URLs are secrets, which no cluster file may contain.
  schema: null,
  records: [noticesRecord, testRecord, openProblemsRecord],
  // The URL is a secret, which a reader lacks.
  plan: async ({ ws }) => ({ changes: await (await import('./manage-notices.ts')).plannedNotices(ws), terms: [] }),
  apply: { usesKeys: true, finish: async ({ ws }) => (await import('./notify-settings.ts')).applyNotifySettings(ws) },
  describe: null,
  backup: { omits: [testRecord, openProblemsRecord] },
  restore: null,
  removal: null,
  detach: async (_ws, swarm) =>
    (await noticesRecord.value(swarm)).isEnabled ? ['Notifications and the heartbeat end.'] : [],
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [],
  problems: NOTIFY_CHECKS,
};
