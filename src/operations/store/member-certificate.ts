/** An operator's own certificate, which a command issues with the CA key from the store. */
import { existsSync, readFileSync } from 'node:fs';

import { type Authority, readPem, signKey } from '../../certs/authority.ts';
import { newKey } from '../../certs/csr.ts';
import { factsOf, signedByOne } from '../../certs/identity.ts';
import { untilAborted, within } from '../../concurrency/clock.ts';
import { asBeltError, isBeltError } from '../../errors.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { isOperatorWhole, readAuthority, readRoots, replaceOperator } from '../../workspace/cluster-credentials.ts';
import { CA_PASSPHRASE } from '../../workspace/new-cluster.ts';
import { nextFiles, readNextAuthority } from '../../workspace/next-authority.ts';
import { withRecordedSwarm } from '../../workspace/open-swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { noteUnrecorded, tryRecordingPending } from '../certs/unrecorded.ts';

const LIFETIME_MS = 7 * 86_400_000;
const ROTATION_CHECK_MS = 3_000;

function isUsable(files: ClusterFiles, name: string, roots: readonly string[], nowMs: number): boolean {
  if (!isOperatorWhole(files)) return false;

  const certificate = readPem(readFileSync(files.operatorCertificate, 'utf8'));
  const { role, name: holder, notBefore, notAfter } = factsOf(certificate);
  const isCurrent = notBefore <= nowMs && notAfter - nowMs > LIFETIME_MS / 2;
  return role === 'operator' && holder === name && isCurrent && signedByOne(certificate, roots);
}

function issue({ ports }: WorkspaceView, files: ClusterFiles, authority: Authority, name: string): void {
  const { pem, publicKey } = newKey();
  const identity = { cluster: authority.cluster, role: 'operator', name } as const;
  const { certificate } = signKey(authority, publicKey, identity, { nowMs: ports.now(), lifetimeMs: LIFETIME_MS });

  noteUnrecorded(files, [certificate]);
  replaceOperator(files, pem, certificate);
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
export async function ensureMemberCertificate(ws: WorkspaceView, name: string): Promise<void> {
  const { files } = ws.cluster();
  const passphrase = ws.ports.env[CA_PASSPHRASE] || undefined;
  const isMissing = !isUsable(files, name, readRoots(files), ws.ports.now());
  if (isMissing) issue(ws, files, readAuthority(files, passphrase), name);

  const next = nextFiles(files).every(existsSync) ? readNextAuthority(files, passphrase) : null;
  const mayBeRejected = next !== null && !isUsable(files, name, [next.certificate], ws.ports.now());
  if (mayBeRejected && (await hasRotationAdvanced(ws))) issue(ws, files, next, name);

  if (isMissing) await tryRecordingPending(ws);
}
