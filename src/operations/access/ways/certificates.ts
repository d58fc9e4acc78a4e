/** The certificates of operators, readers and deploy tokens. The managers list them, and every agent enforces their revocation. */
import { cmd } from '../../../hint.ts';
import { REVOCATIONS } from '../../../planning/facts/withdrawals.ts';
import { TOKEN_PREFIX } from '../../../planning/tokens/grant.ts';
import type { CertificateRow } from '../../../schemas/shapes.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import { unfinishedWork } from '../../../workspace/withdrawals.ts';
import { spreadRevocations } from '../../certs/spread-revocations.ts';
import type { Holder, Listing, Look, WayIn, Withdrawal } from '../../declaration/way-in.ts';
import { validTokens } from '../../tokens/manage-tokens.ts';

const READER_PREFIX = 'reader.';
const CONTROLLER_PREFIX = 'controller.';

export async function readCertificates({ swarm }: Look): Promise<CertificateRow[]> {
  return (await swarm.formed()) ? (await swarm.cluster('certs.list', {})).certificates : [];
}

/** The certificates that the agents accept. */
export async function readValid({ read, now }: Look): Promise<CertificateRow[]> {
  const isValid = ({ revokedAt, caDropped, notAfter }: CertificateRow): boolean =>
    revokedAt === null && !caDropped && Date.parse(notAfter) > now;
  return (await read(readCertificates)).filter(isValid);
}

/** The managers list readers and tokens as operators, with a prefix. */
async function readNamed(
  look: Look,
  matches: (name: string) => boolean,
): Promise<(CertificateRow & { name: string })[]> {
  return (await look.read(readValid)).flatMap(({ name, ...row }) =>
    row.role === 'operator' && name !== null && matches(name) ? { ...row, name } : [],
  );
}

function holderOf({ serial, issuedAt, notAfter }: CertificateRow, own: Pick<Holder, 'who' | 'rights'>): Holder {
  return {
    ...own,
    by: `certificate ${serial}`,
    since: issuedAt === undefined ? null : Date.parse(issuedAt),
    until: Date.parse(notAfter),
    status: 'active',
    end: cmd`belt certs revoke ${serial}`,
  };
}

async function listOperators(look: Look): Promise<Listing> {
  const rows = await readNamed(look, (name) => ![READER_PREFIX, TOKEN_PREFIX].some((one) => name.startsWith(one)));
  const holders = rows.map((row): Holder => {
    const holder = holderOf(row, { who: row.name, rights: "every agent call and Docker's API" });
    // The controller signs its own certificates.
    return row.name.startsWith(CONTROLLER_PREFIX) ? { ...holder, end: cmd`belt controller uninstall` } : holder;
  });
  if (!(REVOCATIONS in unfinishedWork(look.ws))) return { holders };

  const unheard: Holder = {
    who: 'former holders',
    by: 'certificates that are revoked',
    rights: 'their role on machines that have not received the revocation',
    since: null,
    until: null,
    status: 'withdrawn',
    end: cmd`belt access finish`,
  };
  return { holders: [...holders, unheard] };
}

async function listReaders(look: Look): Promise<Listing> {
  const rows = await readNamed(look, (name) => name.startsWith(READER_PREFIX));
  const rights = 'read status, plans and metrics';
  return { holders: rows.map((row) => holderOf(row, { who: row.name.slice(READER_PREFIX.length), rights })) };
}

async function listTokens(look: Look): Promise<Listing> {
  const rows = await readNamed(look, (name) => name.startsWith(TOKEN_PREFIX));
  const tokens = rows.length === 0 ? [] : await validTokens(look.ws, look.swarm);

  const holders = rows.map((row): Holder => {
    const { stacks = null, allow = null } = tokens.find(({ serial }) => serial === row.serial) ?? {};
    const rights = `deploy ${stacks?.join(', ') ?? 'its stacks'}${allow?.length ? ` with ${allow.join(', ')}` : ''}`;
    const holder = holderOf(row, { who: row.name.slice(TOKEN_PREFIX.length), rights });
    return { ...holder, end: cmd`belt stack token --revoke ${row.serial}` };
  });
  return { holders };
}

export const revocation: Withdrawal = {
  id: REVOCATIONS,
  summary: 'send the revoked certificates to every machine',
  sharedKeys: null,
  byController: true,
  async finish(ws) {
    if (REVOCATIONS in unfinishedWork(ws)) await withSwarm(ws, ws.cluster(), spreadRevocations);
  },
};

export const operatorCertificates: WayIn = {
  id: 'operator-certificate',
  list: listOperators,
  withdraw: revocation,
  restore: 'recorded',
};

export const readerCertificates: WayIn = {
  id: 'reader-certificate',
  list: listReaders,
  withdraw: revocation,
  restore: 'recorded',
};

export const deployTokens: WayIn = { id: 'deploy-token', list: listTokens, withdraw: revocation, restore: 'recorded' };
