/**
 * An operator's own certificate. A command takes it from the store, or issues one with the CA key and stores that. A
 * pipeline's checkouts so share one certificate, and a removal has few to revoke.
 */
import { existsSync, readFileSync } from 'node:fs';

import { type Authority, readPem, signKey } from '../../certs/authority.ts';
import { newKey } from '../../certs/csr.ts';
import { factsOf, signedByOne } from '../../certs/identity.ts';
import { untilAborted, within } from '../../concurrency/clock.ts';
import { asBeltError, isBeltError } from '../../errors.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { isOperatorWhole, readAuthority, readRoots, replaceOperator } from '../../workspace/cluster-credentials.ts';
import { CA_PASSPHRASE } from '../../workspace/new-cluster.ts';
import { nextFiles, readNextAuthority } from '../../workspace/next-authority.ts';
import { withRecordedSwarm } from '../../workspace/open-swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { noteUnrecorded, tryRecordingPending } from '../certs/unrecorded.ts';
import { type Bundle, readBundle } from '../keys/bundle.ts';

const LIFETIME_MS = 7 * 86_400_000;
const ROTATION_CHECK_MS = 3_000;

function isValid(pem: string, name: string, roots: readonly string[], nowMs: number): boolean {
  const certificate = readPem(pem);
  const { role, name: holder, notBefore, notAfter } = factsOf(certificate);
  const isCurrent = notBefore <= nowMs && notAfter - nowMs > LIFETIME_MS / 2;
  return role === 'operator' && holder === name && isCurrent && signedByOne(certificate, roots);
}

function isUsable(files: ClusterFiles, name: string, roots: readonly string[], nowMs: number): boolean {
  return isOperatorWhole(files) && isValid(readFileSync(files.operatorCertificate, 'utf8'), name, roots, nowMs);
}

/** Whether another checkout can use the certificate in this bundle. */
function isShareable(ws: WorkspaceView, name: string, bundle: Bundle | null): bundle is Bundle {
  const { files } = ws.cluster();
  const pem = bundle?.get('operator.crt');
  if (pem === undefined || !isValid(pem, name, readRoots(files), ws.ports.now())) return false;
  return !agentCacheIn(files.folder).isRevoked(factsOf(readPem(pem)).serial);
}

/** The folder's certificate and its key, if the store should have them instead of `stored`. */
export function certificateToStore(ws: WorkspaceView, name: string, stored: Bundle | null): Bundle | undefined {
  const own = readBundle(ws.cluster().files.folder, ['operator.key', 'operator.crt']);
  return !isShareable(ws, name, stored) && isShareable(ws, name, own) ? own : undefined;
}

function install(files: ClusterFiles, key: string, certificate: string): void {
  noteUnrecorded(files, [certificate]);
  replaceOperator(files, key, certificate);
}

function issue({ ports }: WorkspaceView, files: ClusterFiles, authority: Authority, name: string): void {
  const { pem, publicKey } = newKey();
  const identity = { cluster: authority.cluster, role: 'operator', name } as const;
  const { certificate } = signKey(authority, publicKey, identity, { nowMs: ports.now(), lifetimeMs: LIFETIME_MS });
  install(files, pem, certificate);
}

/** The managers finish a rotation by themselves, also if its command was killed. They then reject the former CA. */
async function hasRotationAdvanced(ws: WorkspaceView): Promise<boolean> {
  const signal = within(ROTATION_CHECK_MS, ws.signal);
  const asked = withRecordedSwarm(ws.with({ link: undefined }, { signal }), ws.cluster(), [], (swarm) =>
    swarm.cluster('ca.status', {}),
  );

  const status = await untilAborted(asked, signal).catch(asBeltError);
  return isBeltError(status) ? status.code === 'certificate' : ['reissue', 'retire'].includes(status.phase);
}

/** Gives the folder a certificate in the member's name, unless it has one that is valid for a few more days. */
export async function ensureMemberCertificate(
  ws: WorkspaceView,
  name: string,
  stored: Bundle | null = null,
): Promise<void> {
  const { files } = ws.cluster();
  const passphrase = ws.ports.env[CA_PASSPHRASE] || undefined;
  const isMissing = !isUsable(files, name, readRoots(files), ws.ports.now());
  if (isMissing && isShareable(ws, name, stored))
    install(files, stored.get('operator.key') ?? '', stored.get('operator.crt') ?? '');
  else if (isMissing) issue(ws, files, readAuthority(files, passphrase), name);

  const next = nextFiles(files).every(existsSync) ? readNextAuthority(files, passphrase) : null;
  const mayBeRejected = next !== null && !isUsable(files, name, [next.certificate], ws.ports.now());
  if (mayBeRejected && (await hasRotationAdvanced(ws))) issue(ws, files, next, name);

  if (isMissing) await tryRecordingPending(ws);
}
