/**
 * Ends the access of members who have left. The store lists the removal until every key that they know is replaced, so
 * any operator can finish it from any folder.
 */
import { endedCertificates, leavingOperators, type Members } from '../../planning/members/members.ts';
import type { Removal } from '../../schemas/key-store.ts';
import { readStoreFile } from '../../state/store-file.ts';
import { hasSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { dueWithdrawals, finishWithdrawal, finishWithdrawals } from '../access/finish-withdrawals.ts';
import { describeLeftovers } from '../access/leftovers.ts';
import { BACKUP_WORK, retireKeys } from '../access/retire-keys.ts';
import { storeMembers } from '../access/ways/store-members.ts';
import { WITHDRAWALS } from '../access/ways.ts';
import { dropRecipients } from '../backup-schedules/recipients.ts';
import { changeStore } from '../store/save-store.ts';
import { STORE_WAIT_MS } from '../store/store-client.ts';

const removalIn = (ws: Workspace): Removal | null => readStoreFile(ws.cluster().files)?.removal ?? null;

/** The removal that a change of the members starts, with the one that is still `pending`. Null if nobody leaves. */
export function removalFor(
  _ws: Workspace,
  { before, after, pending }: { readonly before: Members; readonly after: Members; readonly pending: Removal | null },
): Promise<Removal | null> {
  const certificates = endedCertificates(before, after);
  if (certificates.length === 0) return Promise.resolve(pending);

  const names = leavingOperators(before, after);
  const keys = names.flatMap((name) => before[name]?.key ?? []);
  const joined = (earlier: readonly string[] = [], added: readonly string[] = []): string[] => [
    ...new Set([...earlier, ...added]),
  ];
  return Promise.resolve({
    names: joined(pending?.names, names),
    keys: joined(pending?.keys, keys),
    certificates: joined(pending?.certificates, certificates),
    isRetired: names.length === 0 && pending?.isRetired === true,
  });
}

/** Retires every key that an operator has. The `recipients` do not get the next backup key. */
export async function retireSharedKeys(ws: Workspace, recipients: readonly string[]): Promise<void> {
  await dropRecipients(ws, recipients);
  await retireKeys(ws, WITHDRAWALS, [BACKUP_WORK]);
}

/** Revokes the former members' certificates, and retires the keys that they know. That works while a node is down. */
export async function revokeLeavers(ws: Workspace): Promise<void> {
  await finishWithdrawal(ws, storeMembers.withdraw);

  const removal = removalIn(ws);
  if (removal === null || removal.isRetired) return;
  await retireSharedKeys(ws, removal.keys);
  await changeStore(ws, { removal: { ...removal, isRetired: true } }, STORE_WAIT_MS.required);
}

interface RemovalOptions {
  readonly timeoutMs?: number;
  /** Also looks for retired keys that no work is due for. */
  readonly isThorough?: boolean;
}

/** Replaces every retired key, and ends the store's removal. Throws `partly` while any work is left. Safe to rerun. */
export async function finishAll(ws: Workspace, { timeoutMs, isThorough = false }: RemovalOptions): Promise<void> {
  await revokeLeavers(ws);
  await finishWithdrawals(ws, isThorough ? WITHDRAWALS : dueWithdrawals(ws), timeoutMs);

  const removal = removalIn(ws);
  if (removal === null) return;
  await changeStore(ws, { removal: null }, STORE_WAIT_MS.required);
  ws.tell('member_left', `Replaced the keys that ${removal.names.join(', ')} had. ${await describeLeftovers(ws)}`);
}

export async function finishRemoval(ws: Workspace): Promise<void> {
  if (removalIn(ws) !== null && (await hasSwarm(ws))) await finishAll(ws, {});
}
