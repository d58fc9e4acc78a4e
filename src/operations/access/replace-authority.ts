/** `belt certs rotate`: the CA, and everything else that depends on it. */
import { existsSync } from 'node:fs';

import { BeltError, cmd } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { RECORD_WORK } from '../../planning/facts/withdrawals.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import { readRoots } from '../../workspace/cluster-credentials.ts';
import { keyDigestOf } from '../../workspace/former-managers.ts';
import { nextFiles } from '../../workspace/next-authority.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { doWork, recordAccess, retiredIds } from '../../workspace/withdrawals.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type RotationOptions, rotateAuthority, rotationLeft } from '../certs/rotate-authority.ts';
import { tryUpdatingController } from '../controller/install-controller.ts';
import { revokeInvitations, warnOfEndingInvitations } from '../invitations/manage-invitations.ts';
import { renewMachines } from '../machines/bootstrap-machines.ts';
import { tryRenewingExporter } from '../metrics/exporter-certificate.ts';
import { warnOfEndingTokens } from '../tokens/manage-tokens.ts';

export const AUTHORITY = 'ca';

type Status = CallResult<'ca.status'>;

/** The CAs that this folder trusts, which include the next one of an unfinished rotation. */
export const rootIds = (files: ClusterFiles): string[] => readRoots(files).map(keyDigestOf);

const isRotating = (files: ClusterFiles): boolean => nextFiles(files).every(existsSync);

/** The machines outside the swarm whose agents do not accept the current CA. They take no part in a rotation. */
export async function findOutsiders(swarm: Swarm): Promise<string[]> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const members = new Set(nodes.map(({ name }) => name));
  const others = swarm.cache.bootstrapped.filter((name) => !members.has(name) && swarm.machine(name) !== undefined);
  return (await swarm.healths(others)).flatMap(({ machine, health }) => (health === null ? machine : []));
}

async function renewOutsiders(ws: Workspace): Promise<void> {
  const names = await withSwarm(ws, ws.cluster(), findOutsiders);
  const failure = names.length === 0 ? null : outcomeError(await renewMachines(ws, names), 'renewed');
  if (failure !== null)
    throw new BeltError('partly', `Machines outside the swarm may still trust the former CA. ${failure.message}`, {
      hint: { commands: [cmd`belt access finish`], text: 'Start or remove them first.' },
    });
}

async function rotateOnce(ws: Workspace, options: RotationOptions): Promise<Status> {
  await warnOfEndingTokens(ws);
  const invitations = await warnOfEndingInvitations(ws);
  const status = await rotateAuthority(ws, options);

  for (const problem of [await tryRenewingExporter(ws), await tryUpdatingController(ws)])
    if (problem !== null) ws.tell('agent_problem', problem);
  // An invitation pins the CA. The controller also revokes these, but later, and keeps their firewall rules.
  await revokeInvitations(ws, invitations);
  return status;
}

const leftOf = (ws: Workspace, status: Status): BeltError | null =>
  rotationLeft(status, (name) => ws.cluster().state.machines[name]?.driver);

/** Rotates until no retired CA is trusted. An unfinished rotation may lead to a retired CA, so that can take two. */
export async function finishAuthority(ws: Workspace, timeoutMs: number): Promise<void> {
  const retired = retiredIds(ws, AUTHORITY);
  if (retired.length === 0 || !(await hasSwarm(ws))) return;

  const { files } = ws.cluster();
  // A swarm that was restored in the middle of a rotation trusts both CAs, even after this folder has dropped one.
  const trustsRetired = async (): Promise<boolean> => {
    const { roots = [] } = await withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('ca.status', {}));
    return roots.some((root) => retired.includes(keyDigestOf(root)));
  };
  while (isRotating(files) || rootIds(files).some((id) => retired.includes(id)) || (await trustsRetired())) {
    const left = leftOf(ws, await rotateOnce(ws, { timeoutMs, awaitsDownNodes: false }));
    if (left !== null) throw left;
  }
  await renewOutsiders(ws);
}

export interface ReplacedAuthority {
  readonly status: Status;
  /** What the rotation still waits for after the timeout. */
  readonly left: BeltError | null;
}

export async function replaceAuthority(ws: Workspace, timeoutMs: number): Promise<ReplacedAuthority> {
  const { files } = ws.cluster();
  const retire = async (next: string): Promise<void> => {
    const former = rootIds(files).filter((id) => id !== keyDigestOf(next));
    await recordAccess(ws, { retired: { [AUTHORITY]: former }, due: [RECORD_WORK, AUTHORITY] });
  };

  const status = await rotateOnce(ws, { timeoutMs, awaitsDownNodes: true, beforeChange: retire });
  const left = leftOf(ws, status);
  if (left === null) await doWork(ws, [AUTHORITY], () => finishAuthority(ws, timeoutMs));
  return { status, left };
}
