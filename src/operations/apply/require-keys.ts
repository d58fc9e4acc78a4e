/** Refuses a plan before its first write if this folder cannot finish it. Others would wait for its orders. */
import { existsSync } from 'node:fs';

import { BeltError, cmd } from '../../errors.ts';
import { namesInSteps } from '../../planning/steps/irreversible.ts';
import type { Act, Step } from '../../planning/steps/step.ts';
import { clusterExists } from '../../state/cluster.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { ensureAuthority } from '../../workspace/new-cluster.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { KindRun } from './plan-kinds.ts';

/** The steps that log in to a machine, or create one that accepts the SSH key. */
const WITH_LOGIN: readonly Act[] = ['create', 'init', 'join', 'setup', 'upgrade'];
/** The steps that may sign a certificate. */
const WITH_AUTHORITY: readonly Act[] = ['drain', 'leave', 'forget', 'promote', 'demote', 'lead'];

/** Throws `forbidden` for a reader, and as the missing or damaged key's first use would. */
export async function requireKeys(ws: Workspace, steps: readonly Step[], runs: readonly KindRun[]): Promise<void> {
  if (!clusterExists(ws.home, ws.clusterName)) return;

  const { files, state } = ws.cluster();
  const logsIn =
    namesInSteps(steps, ...WITH_LOGIN).length > 0 || runs.some(({ usesKeys, input }) => usesKeys && input.changes.own);
  if (existsSync(files.operatorCertificate) && ownCertificate(files).role === 'reader')
    throw new BeltError('forbidden', "A reader's certificate can plan changes, but cannot apply them", {
      hint: cmd`belt plan`,
    });

  if (logsIn) (await import('../../workspace/access/ssh-key.ts')).readSshKey(files);
  if (logsIn || namesInSteps(steps, ...WITH_AUTHORITY).length > 0) ensureAuthority(files, state.cluster.id, ws.ports);
}
