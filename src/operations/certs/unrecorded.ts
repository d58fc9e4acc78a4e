/** The certificates that belt has issued while no manager could record them. A later command does, so all can be revoked. */
import { existsSync, readFileSync, rmSync } from 'node:fs';

import { readPem } from '../../certs/authority.ts';
import { signedByOne, splitPem } from '../../certs/identity.ts';
import { untilAborted, within } from '../../concurrency/clock.ts';
import { failureIn } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { readStoreFile } from '../../state/store-file.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readRoots } from '../../workspace/cluster-credentials.ts';
import { SILENT } from '../../workspace/listener.ts';
import { withRecordedSwarm } from '../../workspace/open-swarm.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** An outage must not delay every command for long, ms. */
const RECORD_MS = 2_000;

const readPending = ({ unrecorded }: ClusterFiles): string[] =>
  existsSync(unrecorded) ? splitPem(readFileSync(unrecorded, 'utf8')).map((one) => one.trim()) : [];

function writePending({ unrecorded }: ClusterFiles, certificates: readonly string[]): void {
  if (certificates.length === 0) rmSync(unrecorded, { force: true });
  else replaceFileSync(unrecorded, certificates.map((one) => `${one.trim()}\n`).join(''));
}

export function noteUnrecorded(files: ClusterFiles, certificates: readonly string[]): void {
  if (certificates.length > 0) writePending(files, [...readPending(files), ...certificates]);
}

/** Rejects if a call fails. The certificates of a retired CA are dropped. */
async function recordPending(files: ClusterFiles, swarm: Swarm): Promise<void> {
  const pending = readPending(files);
  const roots = readRoots(files);
  for (const certificate of pending.filter((one) => signedByOne(readPem(one), roots)))
    await swarm.cluster('certs.record', { certificate });

  writePending(
    files,
    readPending(files).filter((one) => !pending.includes(one)),
  );
}

/**
 * Records every certificate that this folder or the store has handed out under these names, so that they can be revoked.
 * The folder that issued one may have been discarded before a manager could record it.
 */
export async function recordHandedOut(files: ClusterFiles, swarm: Swarm, names: readonly string[]): Promise<void> {
  await recordPending(files, swarm);

  const roots = readRoots(files);
  for (const { name, serial, certificate } of readStoreFile(files)?.issued ?? []) {
    const isNamed = names.includes(name) || names.includes(serial);
    if (isNamed && signedByOne(readPem(certificate), roots)) await swarm.cluster('certs.record', { certificate });
  }
}

/** Like {@link recordPending}, but gives up silently if the managers do not answer at once. */
export async function tryRecordingPending(ws: WorkspaceView): Promise<void> {
  const cluster = ws.cluster();
  if (!existsSync(cluster.files.unrecorded) || agentCache(cluster.files).managers.length === 0) return;

  const signal = within(RECORD_MS, ws.signal);
  const brief = ws.with({ link: undefined, agentCheck: undefined }, { signal, listener: SILENT });
  const record = withRecordedSwarm(brief, cluster, [], (swarm) => recordPending(cluster.files, swarm));
  await untilAborted(record, signal).catch((error: unknown) => signal.aborted || failureIn(error));
}
