/** Who has received the cluster's keys. Revoking such an operator's certificate does not end their access. */
import { certificateName } from '../../planning/members/members.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { sharedStore } from '../../workspace/write-keys.ts';

/** Maps each operator whom another one has issued a certificate to whether they got the keys too. */
const HOLDERS_FACT = 'key-holders';

export const holdersIn = (ws: WorkspaceView): Readonly<Record<string, boolean>> =>
  (readFactsCache(ws).facts[HOLDERS_FACT]?.value ?? {}) as Record<string, boolean>;

export async function noteKeyHolder(
  ws: WorkspaceView,
  name: string,
  { getsKeys }: { getsKeys: boolean },
): Promise<void> {
  await confirmFacts(ws, { readOnly: true });
  const holders = holdersIn(ws);
  if (holders[name] === true || holders[name] === getsKeys) return;

  noteFacts(ws, { [HOLDERS_FACT]: { ...holders, [name]: getsKeys } });
  await confirmFacts(ws);
}

/** Warns unless the revocation of this name's certificates is known to be enough. */
export function warnOfKeys(ws: WorkspaceView, name: string): void {
  const members = Object.entries(sharedStore(ws)?.members ?? {});
  if (members.some(([member, entry]) => certificateName(member, entry) === name)) {
    const advice = 'Remove the entry from members in the cluster file, and run belt apply.';
    ws.tell(
      'keys_not_revoked',
      `This is not enough: ${name} is a member of the store, which issues new certificates. ${advice}`,
    );
    return;
  }

  // Readers, tokens and controllers have a prefix. An operator without a record has signed their own certificate.
  const hasKeys = holdersIn(ws)[name];
  if (hasKeys === false || name === '' || /^(reader|token|controller)\./.test(name)) return;
  ws.tell(
    'keys_not_revoked',
    `This is not enough: ${name} ${hasKeys ? 'has' : 'may have'} the CA, SSH and backup keys, and can issue a new certificate. To replace those keys, run: belt access lock-out`,
  );
}
