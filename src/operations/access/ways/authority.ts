/** belt's CA, whose key signs any certificate, and the certificates of the nodes. */
import { readFileSync } from 'node:fs';

import { readPem } from '../../../certs/authority.ts';
import { signedByOne } from '../../../certs/identity.ts';
import { gather } from '../../../concurrency/fan-out.ts';
import { cmd } from '../../../hint.ts';
import { RESTORED_ROOTS } from '../../../planning/facts/withdrawals.ts';
import { compressNames } from '../../../range/compress.ts';
import type { CertificateRow } from '../../../schemas/shapes.ts';
import { keysRecord } from '../../../swarm/records/keys.ts';
import { readRoots } from '../../../workspace/cluster-credentials.ts';
import { diskExists, keyDigestOf } from '../../../workspace/former-managers.ts';
import { retiredIds } from '../../../workspace/withdrawals.ts';
import type { Holder, Listing, Look, WayIn, Withdrawal } from '../../declaration/way-in.ts';
import { AUTHORITY, findOutsiders, finishAuthority, rootIds } from '../replace-authority.ts';
import { readValid, revocation } from './certificates.ts';
import { readKeyHolders } from './key-holders.ts';

/** Older agents do not list them. Between rotations, those trust the CA of the certificate that they have accepted. */
async function trustedRoots({ ws, swarm }: Look): Promise<string[]> {
  const { files } = ws.cluster();
  const roots = readRoots(files);
  if (!(await swarm.formed())) return [...roots];

  const status = await swarm.cluster('ca.status', {});
  if (status.roots !== undefined || status.phase !== 'none') return status.roots ?? [...roots];

  const own = readPem(readFileSync(files.operatorCertificate, 'utf8'));
  return roots.filter((root) => signedByOne(own, [root]));
}

async function formerManagers({ ws, swarm }: Look, id: string): Promise<string[]> {
  const { former } = (await swarm.formed()) ? await keysRecord.value(swarm) : { former: [] };
  return former.flatMap((one) =>
    one.ca === id && diskExists(one, ws.cluster().state) ? `the disk of ${one.name}` : [],
  );
}

async function holderOfRoot(look: Look, root: string): Promise<Holder> {
  const id = keyDigestOf(root);
  const isRetired = retiredIds(look.ws, AUTHORITY).includes(id);
  const { validFromDate, validToDate } = readPem(root);
  return {
    who: [...(await look.read(readKeyHolders)), 'managers', ...(await formerManagers(look, id))].join(', '),
    by: `CA key ${id}`,
    rights: 'sign any certificate',
    since: validFromDate.getTime(),
    until: validToDate.getTime(),
    status: isRetired ? 'withdrawn' : 'active',
    end: isRetired ? cmd`belt access finish` : cmd`belt certs rotate`,
  };
}

function holdersSinceBackup({ ws }: Look, root: string): Holder[] {
  const id = keyDigestOf(root);
  if (!retiredIds(ws, RESTORED_ROOTS).includes(id)) return [];

  const holder: Holder = {
    who: 'anyone who got one after the restored backup',
    by: `unlisted certificates of CA ${id}`,
    rights: 'act as an operator, a reader or a deploy token',
    since: null,
    until: null,
    status: 'active',
    end: cmd`belt certs rotate`,
  };
  return [holder];
}

async function listAuthorities(look: Look): Promise<Listing> {
  const holders = await gather(await trustedRoots(look), 1, async (root) => [
    await holderOfRoot(look, root),
    ...holdersSinceBackup(look, root),
  ]);
  const hasRotated = retiredIds(look.ws, AUTHORITY).length > 0 && (await look.swarm.formed());
  const outsiders = hasRotated ? await findOutsiders(look.swarm) : [];
  if (outsiders.length === 0) return { holders };

  const why = 'the agent is outside the swarm and does not answer, so it may trust a retired CA';
  return { holders, unread: [{ what: `the CA on ${compressNames(outsiders)}`, why }] };
}

const NODE_RIGHTS = { manager: 'all secrets and the CA key', worker: 'run tasks, and read their secrets' } as const;

function holderOfNodes(rows: readonly CertificateRow[], role: keyof typeof NODE_RIGHTS, isForeign: boolean): Holder {
  const names = compressNames([...new Set(rows.flatMap(({ name }) => name ?? []))]);
  return {
    who: names,
    by: `${role} certificate`,
    rights: NODE_RIGHTS[role],
    since: null,
    // Agents renew their certificates.
    until: null,
    status: isForeign ? 'foreign' : 'active',
    end: cmd`belt swarm remove ${names}`,
  };
}

async function listNodes(look: Look): Promise<Listing> {
  const { machines } = look.ws.cluster().state;
  const valid = await look.read(readValid);
  const holders = (['manager', 'worker'] as const).flatMap((role) => {
    const rows = valid.filter((row) => row.role === role);
    const byOrigin = Map.groupBy(rows, ({ name }) => !Object.hasOwn(machines, name ?? ''));
    return [...byOrigin].map(([isForeign, same]) => holderOfNodes(same, role, isForeign));
  });
  return { holders };
}

const rotation: Withdrawal = {
  id: AUTHORITY,
  summary: "replace belt's CA (then issue new exports and deploy tokens)",
  sharedKeys: (ws) => Promise.resolve(rootIds(ws.cluster().files)),
  finish: (ws, { timeoutMs }) => finishAuthority(ws, timeoutMs),
};

export const authority: WayIn = { id: 'ca', list: listAuthorities, withdraw: rotation, restore: 'replaced' };

export const nodeCertificates: WayIn = {
  id: 'node-certificate',
  list: listNodes,
  withdraw: revocation,
  restore: 'recorded',
};
