/** Issues and revokes certificates for the current operator and for other operators. */
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';

import { readPem, signKey } from '../../certs/authority.ts';
import { newKey } from '../../certs/csr.ts';
import { factsOf } from '../../certs/identity.ts';
import { CERTIFIED_NAME } from '../../certs/profiles.ts';
import { BeltError, failureIn, isBeltError, cmd } from '../../errors.ts';
import { requireOwnFolder } from '../../files/own-folder.ts';
import { RECORD_WORK, REVOCATIONS } from '../../planning/facts/withdrawals.ts';
import type { Revoked } from '../../schemas/revoked.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { withSwarmAccess, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { ClusterState } from '../../state/state.ts';
import { encodeState } from '../../state/state-file.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { requireCorrectClock } from '../../swarm/client/clocks.ts';
import { renewOwnCertificate } from './renew-own.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { writeSecretFiles } from '../keys/secret-files.ts';
import { doWork, recordAccess } from '../../workspace/withdrawals.ts';
import { spreadRevocations } from './spread-revocations.ts';
import { noteKeyHolder, warnOfKeys } from './key-holders.ts';
import { noteUnrecorded, recordHandedOut } from './unrecorded.ts';
import { TOKEN_PREFIX } from '../../planning/tokens/grant.ts';

/** Another operator, whose certificate, key and root certificate are written to a directory. */
export interface OtherOperator {
  readonly name: string;
  readonly folder: string;
  readonly role: 'operator' | 'reader';
}

/** The command's arguments: the operator, the output directory and the role. */
interface OperatorRequest {
  readonly named: string | undefined;
  readonly out: string | undefined;
  readonly role: OtherOperator['role'];
}

/** Returns null for the current operator. Throws `usage` for conflicting arguments. */
export function readOtherOperator(ws: WorkspaceView, { named, out, role }: OperatorRequest): OtherOperator | null {
  if (out !== undefined && named === undefined)
    throw new BeltError(
      'usage',
      '--out requires the name of another operator: belt certs operator NAME --out DIRECTORY',
    );
  if (named === undefined && role === 'reader')
    throw new BeltError('usage', '--role reader requires a NAME', {
      hint: cmd`belt certs operator alice --role reader`,
    });
  if (named !== undefined) checkName(named, role);
  return named === undefined ? null : { name: named, folder: path.resolve(ws.ports.cwd, out ?? named), role };
}

export interface IssuedOperator {
  readonly name: string;
  /** The directory with the certificate, key and root certificate. */
  readonly folder: string;
  readonly serial: string;
  /** The expiry time in ISO 8601 format. */
  readonly notAfter: string;
  /** The operator's earlier certificates that are still valid, or null if unknown. */
  readonly earlier: readonly PreviousCertificate[] | null;
}

/**
 * Issues a certificate for `other`, or for the current operator under the name `as`. Earlier certificates stay valid,
 * because they may be in use.
 */
export async function issueCertificate(
  ws: Workspace,
  other: OtherOperator | null,
  as?: string,
): Promise<IssuedOperator> {
  if (other !== null) {
    const { folder } = other;
    const created = mkdirSync(folder, { recursive: true, mode: 0o700 });
    requireOwnFolder(folder);
    const { files, ...issued } = await issueForOperator(ws, other).catch((error: unknown) => {
      if (created !== undefined) rmSync(created, { recursive: true });
      throw error;
    });
    const members = Object.entries(files).map(([file, text]) => [path.join(folder, file), text]);
    writeSecretFiles(ws, Object.fromEntries(members));
    return { ...issued, folder };
  }
  const { name, folder, certificate } = await withSwarmAccess(ws, async (access, { files }) => {
    const own = as ?? ownCertificate(files).name;
    if (as !== undefined) checkName(as, 'operator');
    await renewOwnCertificate(ws, access, own);
    return { name: own, folder: files.folder, certificate: readFileSync(files.operatorCertificate, 'utf8') };
  });
  // Connect with the new certificate to record it, because the previous one may be revoked.
  return { name, folder, ...(await recordIssued(ws, name, certificate)) };
}

/** The files that an operator needs, keyed by their names in a cluster folder. */
export interface OperatorBundle extends Omit<IssuedOperator, 'folder'> {
  readonly files: Readonly<Record<string, string>>;
}

/** Issues a certificate for another operator, and bundles it with the local cluster state. */
export async function issueForOperator(
  ws: Workspace,
  other: Pick<OtherOperator, 'name' | 'role'> & { readonly getsKeys?: boolean },
): Promise<OperatorBundle> {
  const created = await withSwarmAccess(ws, async (access) => {
    await requireCorrectClock(access.swarm, ws.ports.now);
    return buildOperatorFiles(ws, access, other);
  });
  if (other.role === 'operator') await noteKeyHolder(ws, created.name, { getsKeys: other.getsKeys === true });
  return { ...created, ...(await recordIssued(ws, created.name, created.files['operator.crt'])) };
}

async function recordIssued(
  ws: WorkspaceView,
  name: string,
  certificate: string,
): Promise<Pick<IssuedOperator, 'serial' | 'notAfter' | 'earlier'>> {
  const { serial, notAfter } = factsOf(readPem(certificate));
  const earlier = await withSwarm(ws, ws.cluster(), async (swarm) => {
    const others = await record(ws, swarm, certificate, { name, serial });
    const why = `issue the certificate ${serial} to ${name}`;
    await journalDecision(swarm, { action: 'certificate', on: [], why }).catch(failureIn);
    return others;
  });
  return { serial, notAfter: new Date(notAfter).toISOString(), earlier };
}

function notFound(which: string): BeltError {
  if (which.startsWith(TOKEN_PREFIX))
    return new BeltError('failed', `Deploy token ${which.slice(TOKEN_PREFIX.length)} not found`, {
      hint: cmd`belt stack token`,
    });
  return new BeltError('failed', `No operator certificate has the name or serial number ${which}`, {
    hint: cmd`belt certs ls`,
  });
}

/** Revokes by operator or serial, and returns the serials. Throws `failed` (no match), `protected` (one's own). */
export async function revokeOperator(ws: WorkspaceView, which: string): Promise<readonly string[]> {
  const { files } = ws.cluster();
  const own = existsSync(files.operatorCertificate) ? ownCertificate(files) : null;
  if (!ws.choice.dryRun && own !== null && [own.name, own.serial].includes(which)) {
    const after = 'With the CA key, belt certs operator can issue a new one.';
    const message = `This command is using the certificate of ${which}. ${after} Revoke it?`;
    await ws.ask({ code: 'revoke_own', message, default: false });
  }
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    if (!ws.choice.dryRun) await recordHandedOut(files, swarm, [which, `${READER}${which}`]);
    const operators = await listOperators(swarm);
    const holder = [which, `${READER}${which}`].find((one) => operators.some(({ name }) => name === one));
    const isName = holder !== undefined;
    // A typo must not look like a successful revocation.
    if (!isName && !operators.some(({ serial }) => serial === which)) throw notFound(which);
    await confirmFacts(ws, { readOnly: true });
    await propose(ws, stepOn('update', [holder ?? which], 'revoke the certificate'));
    const name = holder ?? operators.find(({ serial }) => serial === which)?.name;
    const isOwn = own !== null && (holder === own.name || which === own.serial);
    if (!isOwn) await recordAccess(ws, { due: [RECORD_WORK, REVOCATIONS] });
    const serials = await revoke(ws, swarm, operators, holder === undefined ? { serial: which } : { names: [holder] });
    warnOfKeys(ws, name ?? '');
    if (isOwn)
      await saveOwnRevocation(
        ws,
        operators.filter(({ serial }) => serials.includes(serial)),
      );
    else await doWork(ws, [REVOCATIONS], () => spreadRevocations(swarm));
    return serials;
  });
}

/** Revokes the certificates of former members, and leaves the work of spreading that. An unknown name is no error. */
export async function revokeByName(ws: WorkspaceView, swarm: Swarm, names: readonly string[]): Promise<void> {
  const own = ownCertificate(ws.cluster().files).name;
  const others = names.filter((name) => name !== own);
  await recordHandedOut(ws.cluster().files, swarm, others);

  await recordAccess(ws, { due: [RECORD_WORK, REVOCATIONS] });
  await revoke(ws, swarm, await listOperators(swarm), { names: others });
}

async function revoke(
  ws: WorkspaceView,
  swarm: Swarm,
  operators: Awaited<ReturnType<typeof listOperators>>,
  { names = [], serial }: { readonly names?: readonly string[]; readonly serial?: string },
): Promise<string[]> {
  const listed = names.filter((name) => operators.some((one) => one.name === name));
  const serials: string[] = [];
  for (const which of serial === undefined ? listed.map((name) => `operator:${name}`) : [serial])
    serials.push(...(await swarm.cluster('certs.revoke', { which })).serials);
  for (const name of names) swarm.cache.shutOutOperator(name, ws.ports.now());
  return serials;
}

/** This folder's certificate can no longer read the revocations, or record any work. */
async function saveOwnRevocation(ws: WorkspaceView, own: readonly PreviousCertificate[]): Promise<void> {
  const { saveWithdrawals } = await import('../backup-store/save-access.ts');
  const revoked = own.map(({ serial, notAfter }): Revoked => [serial, Date.parse(notAfter)]);
  const failure = await saveWithdrawals(ws, revoked).catch(failureIn);
  if (failure !== undefined)
    throw new BeltError(
      'partly',
      `The certificate is revoked, but a restore would accept it again. ${failure.message}`,
      {
        cause: failure,
        hint: {
          commands: [cmd`belt certs operator && belt backup create`],
          text: 'A later backup has the revocation.',
        },
      },
    );
}

/** The name prefix that distinguishes readers from operators in the certificate list, also with 0.2 agents. */
const READER = 'reader.';

function checkName(name: string, role: OtherOperator['role']): void {
  if (role === 'operator' && name.startsWith(READER))
    throw new BeltError('usage', `The name '${name}' is reserved for readers`, {
      hint: cmd`belt certs operator alice --role reader`,
    });
  if (!CERTIFIED_NAME.test(name))
    throw new BeltError('usage', `Invalid operator name '${name}'`, {
      hint: 'Use only letters, digits, ".", "_" and "-".',
    });
}

/** Removes user data, which contains the private key for the first connection and the user's cloud-init file. */
function withoutUserData(state: Readonly<ClusterState>): ClusterState {
  const orders = Object.entries(state.orders).map(([id, order]) => [id, { ...order, contact: undefined }] as const);
  return { ...state, orders: Object.fromEntries(orders) };
}

function buildOperatorFiles(
  ws: WorkspaceView,
  access: SwarmAccess,
  { name: requestedName, role }: Pick<OtherOperator, 'name' | 'role'>,
) {
  const name = role === 'reader' && !requestedName.startsWith(READER) ? `${READER}${requestedName}` : requestedName;
  checkName(name, role);
  const { pem, publicKey } = newKey();
  const issued = signKey(
    access.authority,
    publicKey,
    { cluster: access.cluster.id, role, name },
    { nowMs: ws.ports.now() },
  );
  // With the machine and manager records, belt can use the directory as a cluster folder without changes.
  const { state, folder } = ws.cluster().files;
  const known = [state, path.join(folder, 'agents.json')].filter(existsSync);
  const textOf = (file: string): string =>
    file === state && role === 'reader' ? encodeState(withoutUserData(ws.cluster().state)) : readFileSync(file, 'utf8');
  const files = {
    'operator.key': pem,
    'operator.crt': issued.certificate,
    'ca.crt': access.roots,
    ...Object.fromEntries(known.map((file) => [path.basename(file), textOf(file)])),
  };
  return { name, files };
}

interface PreviousCertificate {
  readonly serial: string;
  readonly notAfter: string;
}

/** Records a certificate so others can list and revoke it. Returns the operator's earlier valid ones, if known. */
async function record(
  ws: WorkspaceView,
  swarm: Swarm,
  certificate: string,
  fresh: { readonly name: string; readonly serial: string },
): Promise<PreviousCertificate[] | null> {
  try {
    if (!(await swarm.formed())) {
      noteUnrecorded(ws.cluster().files, [certificate]);
      return null;
    }
    await swarm.cluster('certs.record', { certificate });
    const now = new Date(ws.ports.now()).toISOString();
    const valid = (await listOperators(swarm)).filter(
      ({ name, notAfter, revokedAt, caDropped }) =>
        name === fresh.name && revokedAt === null && !caDropped && notAfter > now,
    );
    return valid.flatMap(({ serial, notAfter }) => (serial === fresh.serial ? [] : [{ serial, notAfter }]));
  } catch (error) {
    // If the managers' certificates are not valid on this computer, its clock may have misdated the new one.
    if (!isBeltError(error) || error.code === 'certificate') throw error;
    noteUnrecorded(ws.cluster().files, [certificate]);
    ws.tell(
      'certificate_unlisted',
      `Failed to record the certificate in the cluster (${error.message}). The next command in this folder that reaches the managers records it.`,
    );
    return null;
  }
}

async function listOperators(swarm: Swarm) {
  return (await swarm.cluster('certs.list', {})).certificates.filter(({ role }) => role === 'operator');
}
