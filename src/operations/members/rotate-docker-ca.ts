/** Replaces Docker's own CA and join tokens, which anyone with root on a manager could copy. */
import * as v from 'valibot';

import { lookFor } from '../../concurrency/poll.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

const POLL_MS = 500;

const DockerSwarm = v.object({
  Version: v.object({ Index: v.number() }),
  RootRotationInProgress: v.optional(v.boolean(), false),
  Spec: v.looseObject({
    CAConfig: v.optional(v.looseObject({ ForceRotate: v.optional(v.number(), 0) }), {}),
    EncryptionConfig: v.optional(v.looseObject({ AutoLockManagers: v.optional(v.boolean(), false) }), {}),
  }),
});

async function readSwarm(swarm: Swarm): Promise<v.InferOutput<typeof DockerSwarm>> {
  const parsed = v.safeParse(DockerSwarm, await swarm.engine({ method: 'GET', path: '/swarm', exact: true }));
  if (parsed.success) return parsed.output;
  throw new BeltError('failed', 'Docker returned invalid Swarm settings');
}

/** Resumes a rotation that is in progress. Returns whether autolock is enabled. Throws `partly` after `timeoutMs`. */
export async function rotateDockerAuthority(
  ws: WorkspaceView,
  swarm: Swarm,
  timeoutMs: number,
): Promise<{ readonly hasAutolock: boolean }> {
  const { Version, Spec, RootRotationInProgress } = await readSwarm(swarm);
  if (!RootRotationInProgress) {
    const { SigningCACert: _certificate, SigningCAKey: _key, ...settings } = Spec.CAConfig;
    await swarm.engine({
      method: 'POST',
      path: `/swarm/update?version=${Version.Index}&rotateWorkerToken=true&rotateManagerToken=true`,
      body: { ...Spec, CAConfig: { ...settings, ForceRotate: settings.ForceRotate + 1 } },
    });
  }

  const hasEnded = async (): Promise<true | null> => ((await readSwarm(swarm)).RootRotationInProgress ? null : true);
  if ((await lookFor(hasEnded, { forMs: timeoutMs, everyMs: POLL_MS }, ws.signal)) === null)
    throw new BeltError('partly', 'Docker still trusts its former CA, because a node has not renewed its certificate', {
      hint: { commands: [cmd`belt docker node ls`], text: 'Start or remove the nodes that are down.', rerun: true },
    });
  return { hasAutolock: Spec.EncryptionConfig.AutoLockManagers };
}
