/** The members of the store that holds the cluster's keys. */
import { cmd } from '../../../hint.ts';
import { readStoreFile } from '../../../state/store-file.ts';
import { hasSwarm, withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { revokeByName } from '../../certs/operators.ts';
import type { Holder, Listing, Look, WayIn } from '../../declaration/way-in.ts';
import { readStoreHolders, type StoreHolder } from '../../store/read-holders.ts';
import { changeStore } from '../../store/save-store.ts';
import { STORE_WAIT_MS } from '../../store/store-client.ts';

function holderOf({ name, key, role }: StoreHolder): Holder {
  return {
    who: name,
    by: `age key ${key}`,
    rights: role === 'operator' ? "all of the cluster's keys" : "a reader's certificate",
    since: null,
    until: null,
    status: 'active',
    end: cmd`belt access lock-out ${name}`,
  };
}

async function list({ ws }: Look): Promise<Listing> {
  const { members = [], former = [] } = (await readStoreHolders(ws)) ?? {};
  const unrevoked = former.map(
    ({ name, serial, role, notBefore, notAfter }): Holder => ({
      who: name,
      by: `certificate ${serial}`,
      rights: `those of the role ${role}`,
      since: notBefore,
      until: notAfter,
      status: 'withdrawn',
      end: cmd`belt access finish`,
    }),
  );
  return { holders: [...members.map(holderOf), ...unrevoked] };
}

/** Revokes the certificates of the members who have left. That works while a node is down. */
async function finish(ws: Workspace): Promise<void> {
  const { removal = null } = readStoreFile(ws.cluster().files) ?? {};
  if (removal === null || removal.certificates.length === 0 || !(await hasSwarm(ws))) return;

  await withSwarm(ws, ws.cluster(), (swarm) => revokeByName(ws, swarm, removal.certificates));
  const rest = removal.names.length === 0 ? null : { ...removal, certificates: [] };
  await changeStore(ws, { removal: rest, revoked: removal.certificates }, STORE_WAIT_MS.required);
}

export const storeMembers: WayIn = {
  id: 'store-member',
  list,
  withdraw: { id: 'store-members', summary: "revoke the former members' certificates", sharedKeys: null, finish },
  restore: 'omitted',
};
