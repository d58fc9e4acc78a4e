/** Stored logs as a resource kind. */
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { LOG_STORE_CHECK } from './problems.ts';
import { collectorRecord, logKeysOf, logStoreRecord, NEVER_COLLECTED } from './records.ts';

const manage = () => import('./manage-log-store.ts');

export const storedLogs: ResourceKind = {
  name: 'stored logs',
  schema: { section: 'logs' },
  records: [logStoreRecord, collectorRecord],
  plan: async ({ ws, sections: { logs } }) =>
    logs === undefined ? { changes: [] } : (await manage()).planLogStore(ws, logs),
  apply: {
    usesKeys: true,
    async check({ ws, sections: { logs }, changes }) {
      if (changes.own && typeof logs === 'object') await (await manage()).accessForCollector(ws, logs);
    },
    async finish({ ws, sections: { logs }, changes }) {
      if (!changes.own || logs === undefined) return;
      const { disableLogStore, setLogStore } = await manage();
      await (logs === 'off' ? disableLogStore(ws) : setLogStore(ws, logs));
    },
  },
  async describe(swarm) {
    const store = await logStoreRecord.value(swarm);
    return { logs: store?.isEnabled ? store.entry : undefined };
  },
  backup: { omits: [collectorRecord] },
  restore: {
    isRequired: ({ records }) => records[logStoreRecord.name] != null,
    async run(ws, swarm) {
      await collectorRecord.merge(swarm, (_state, now) => ({ ...NEVER_COLLECTED, requestedAt: now }), ws.signal);
      return [];
    },
  },
  // Logs outlive their cluster on purpose.
  removal: null,
  detach: async (_ws, swarm) =>
    (await logStoreRecord.value(swarm)) === null
      ? []
      : ['Stored logs stay, and no longer expire. Their key will be saved beside the backups.'],
  async lastingKeys(swarm) {
    const store = await logStoreRecord.value(swarm);
    return store === null
      ? []
      : [{ fileName: 'logs.key', opens: 'the stored logs', text: `${logKeysOf(store).join('\n')}\n` }];
  },
  release: null,
  beforeRemoval: async (...args) => (await import('./request-collection.ts')).collectBeforeRemoval(...args),
  afterNodesChanged: null,
  duties: [
    {
      name: 'log collection',
      recordsFailures: true,
      run: (ws, runSoon) =>
        withSwarm(ws, ws.cluster(), async (swarm) => {
          const store = await logStoreRecord.value(swarm);
          if (!store?.isEnabled) return null;

          // A removal waits until its request is seen.
          runSoon();
          return (await import('./collector-duty.ts')).collectIfDue(ws, swarm);
        }),
    },
  ],
  problems: [LOG_STORE_CHECK],
};
