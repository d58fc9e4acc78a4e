/** Writes the changes of facts to the cluster's journal. */
import { eachOf } from '../../concurrency/fan-out.ts';
import { withoutSecrets } from '../../config/config-problem.ts';
import { failureIn } from '../../errors.ts';
import { type Facts, isAccessKey } from '../../planning/facts/fact.ts';
import { describeFactChanges, SETTING_ACTION } from '../../planning/facts/journal-text.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import { clusterFiles } from '../../state/cluster.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { beginningsOf, newEntryId } from '../../swarm/records/journal.ts';
import { deletePendingRun, type PendingRun, thisProcess, writePendingRun } from '../pending-journal.ts';
import type { WorkspaceView } from '../workspace.ts';
import { isOperator, operatorName } from './learn.ts';

/** Facts about access have only public keys and IDs, but names that look like those of secrets. */
const redacted = (key: string, value: unknown): unknown =>
  isAccessKey(key) || key === 'backup-key' ? value : withoutSecrets(key, value, '(secret)');

/** Costs no request if no setting has changed. Entries that the managers did not get wait in the folder. */
export async function journalFacts(
  ws: WorkspaceView,
  client: RecordClient,
  before: Facts,
  after: Facts,
): Promise<void> {
  const operator = operatorName(ws);
  const texts = describeFactChanges(before, after, operator, redacted);
  if (texts.length === 0) return;

  const now = new Date(ws.ports.now()).toISOString();
  const ended = { state: 'done', by: `operator ${operator}`, says: '', intendedAt: now, endedAt: now } as const;
  const entries = texts
    .flatMap((why) => beginningsOf({ action: SETTING_ACTION, on: [], why }))
    .map((beginning): JournalEntry => ({ ...beginning, ...ended }));

  const { folder } = clusterFiles(ws.home, ws.clusterName);
  const run: PendingRun = { version: 1, id: newEntryId(), process: thisProcess(), entries };
  if (isOperator(ws)) writePendingRun(folder, run);

  const send = async ({ id, action, subject, why }: JournalEntry): Promise<void> => {
    await client.cluster('journal.begin', { id, action, subject, why, again: false });
    await client.cluster('journal.end', { id, state: 'done', says: '' });
  };
  const failure = await eachOf(entries, send).catch(failureIn);
  if (failure === undefined) deletePendingRun(folder, run);
}
