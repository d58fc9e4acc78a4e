/** The keys that decrypt the stored logs. */
import { cmd } from '../../../hint.ts';
import { durationMs } from '../../../input/duration.ts';
import { hasSwarm } from '../../../workspace/swarm-session.ts';
import { retiredIds } from '../../../workspace/withdrawals.ts';
import type { Holder, Listing, Look, WayIn } from '../../declaration/way-in.ts';
import { LOG_KEY, logKeyId, logStoreRecord } from '../../logs/records.ts';

const rotation = () => import('../../logs/log-key.ts');

async function list({ ws, swarm, now }: Look): Promise<Listing> {
  const store = (await hasSwarm(ws)) ? await logStoreRecord.value(swarm) : null;
  if (store === null) return { holders: [] };

  // Agents give a reader the record without its keys.
  const { key, earlier, isEnabled, entry } = store;
  const isRetired = retiredIds(ws, LOG_KEY).includes(logKeyId(key));
  const current: Holder = {
    who: 'operators, and whoever has a saved copy',
    by: key === '' ? 'log key' : `log key ${logKeyId(key)}`,
    rights: `decrypt the logs in ${entry.to}`,
    since: earlier[0]?.replacedAt ?? null,
    until: null,
    status: isRetired ? 'withdrawn' : 'active',
    end: isRetired ? cmd`belt access finish` : cmd`belt log-store key --rotate`,
  };

  const former = earlier.map(
    (one, at): Holder => ({
      who: 'whoever had this key',
      by: `log key ${logKeyId(one.key)}`,
      rights: `decrypt the logs from before ${new Date(one.replacedAt).toISOString().slice(0, 19)}Z`,
      since: earlier[at + 1]?.replacedAt ?? null,
      until: isEnabled ? one.replacedAt + durationMs(entry.keep) : null,
      status: 'active',
      end: `Wait until those logs expire, or delete them in ${entry.to}.`,
    }),
  );
  return { holders: [current, ...former.filter(({ until }) => until === null || until > now)] };
}

export const logKey: WayIn = {
  id: 'log-key',
  list,
  withdraw: {
    id: LOG_KEY,
    summary: 'replace the key of the stored logs',
    sharedKeys: async (ws) => (await rotation()).sharedLogKeys(ws),
    isLast: true,
    finish: async (ws, options) => (await rotation()).withdrawLogKey(ws, options),
  },
  restore: 'replaced',
};
