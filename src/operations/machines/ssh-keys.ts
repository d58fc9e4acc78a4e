/** `ssh_keys` as a setting that `plan` compares, and that `apply` and the controller change. */
import { existsSync } from 'node:fs';

import { failureIn, isBeltError } from '../../errors.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { isOperator } from '../../workspace/facts/learn.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { KindPlan, ResourceChange } from '../declaration/resource-kind.ts';
import { blobOf, describeFailures } from '../hosts/authorized-keys.ts';
import { fingerprintOf } from '../hosts/key-owners.ts';
import {
  comparePersonalKeys,
  type KeyDifference,
  pendingMachines,
  personalKeysDigest,
  updatePersonalKeys,
} from '../hosts/personal-keys.ts';
import { settingWait } from './swarm-settings.ts';

async function hasPersonalKeys(ws: Workspace): Promise<boolean> {
  if (!clusterExists(ws.home, ws.clusterName) || agentCache(ws.cluster().files).managers.length === 0) return false;
  return (await personalKeysDigest(ws)) !== '';
}

const readPending = (ws: Workspace): ReturnType<typeof pendingMachines> =>
  withSwarm(ws, ws.cluster(), (swarm) => pendingMachines(ws, swarm));

function changesOf(differences: readonly KeyDifference[]): ResourceChange[] {
  const edits = differences.flatMap(({ machine: { name }, missing, removed }) => [
    ...missing.map((line) => ({ name, does: `add the SSH key ${fingerprintOf(blobOf(line))}` })),
    ...removed.map(({ blob }) => ({ name, does: `remove the SSH key ${fingerprintOf(blob)}` })),
  ]);
  return [...Map.groupBy(edits, ({ does }) => does)].map(([does, same]) => {
    const name = compressNames([...new Set(same.map((edit) => edit.name))]);
    return { kind: 'machine', name, change: 'update', summary: `Machine ${name}: ${does}` };
  });
}

const unknownKeys = (where: string): Wait =>
  settingWait(`The personal SSH keys cannot be compared on ${where}`, ['apply']);

export async function planSshKeys(ws: Workspace): Promise<KindPlan> {
  if (!(await hasPersonalKeys(ws))) return { changes: [] };

  const { outdated, added } = await readPending(ws);
  if (outdated.length + added.length === 0) return { changes: [] };

  if (!existsSync(ws.cluster().files.sshKey)) {
    const range = compressNames(outdated.map(({ name }) => name));
    return { changes: [], waits: range === '' ? [] : [unknownKeys(`${range}: this folder has no SSH key`)] };
  }

  const outcomes = await comparePersonalKeys(ws, [...outdated, ...added]);
  const failure = describeFailures(outcomes.slice(0, outdated.length));
  return {
    changes: changesOf(outcomes.flatMap((outcome) => (outcome.ok ? outcome.value : []))),
    waits: failure === null ? [] : [unknownKeys(failure)],
  };
}

/** A machine that fails must not keep the other changes from being applied. {@link remainingSshKeys} reports it. */
export async function applySshKeys(ws: Workspace, swarm: Swarm): Promise<void> {
  if (!existsSync(ws.cluster().files.sshKey)) return;

  await updatePersonalKeys(ws, await pendingMachines(ws, swarm)).catch(async (error: unknown) => {
    if (!isBeltError(error, 'partly') || (await pendingMachines(ws, swarm)).outdated.length === 0) throw error;
  });
}

export async function remainingSshKeys(ws: Workspace): Promise<readonly Wait[]> {
  const { changes, waits = [] } = await planSshKeys(ws);
  return [...waits, ...changes.map(({ summary }) => settingWait(summary, ['apply']))];
}

/** The controller's duty. It reaches the machines that were off, and those that it or an invitation has added. */
export async function catchUpSshKeys(ws: Workspace): Promise<string | null> {
  if (isOperator(ws) || !(await hasPersonalKeys(ws))) return null;

  const failure = await updatePersonalKeys(ws, await readPending(ws)).catch(failureIn);
  // `belt plan` reports a machine that is still off.
  return failure === undefined || failure.code === 'partly' ? null : failure.message;
}
