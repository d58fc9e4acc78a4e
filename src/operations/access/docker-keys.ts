/** Reads and replaces Docker's own CA and join tokens, which anyone with root on a manager could copy. */
import * as v from 'valibot';

import { lookFor } from '../../concurrency/poll.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { keyDigestOf } from '../../workspace/former-managers.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

const POLL_MS = 500;

const DockerSwarm = v.object({
  Version: v.object({ Index: v.number() }),
  RootRotationInProgress: v.optional(v.boolean(), false),
  TLSInfo: v.object({ TrustRoot: v.string() }),
  /** A reader does not get them. */
  JoinTokens: v.optional(v.object({ Worker: v.string(), Manager: v.string() })),
  Spec: v.looseObject({
    CAConfig: v.optional(v.looseObject({ ForceRotate: v.optional(v.number(), 0) }), {}),
    EncryptionConfig: v.optional(v.looseObject({ AutoLockManagers: v.optional(v.boolean(), false) }), {}),
  }),
});
export type DockerSwarm = v.InferOutput<typeof DockerSwarm>;

/** Null if the cluster has no swarm, or its managers have no Docker Engine. */
export async function readDockerSwarm(swarm: Swarm): Promise<DockerSwarm | null> {
  if (!(await swarm.formed()) || (await swarm.cluster('cluster.status', {})).engines === null) return null;

  const answer = await swarm.engine({ method: 'GET', path: '/swarm', exact: true });
  const parsed = v.safeParse(DockerSwarm, answer);
  if (parsed.success) return parsed.output;
  throw new BeltError('failed', 'Docker returned invalid Swarm settings');
}

export const dockerRootId = ({ TLSInfo }: DockerSwarm): string => keyDigestOf(TLSInfo.TrustRoot);

/** The rest of a token is the digest of the CA, which changes by itself. */
export const dockerTokenId = (token: string): string => keyDigestOf(token.split('-').at(-1) ?? '');

export async function rotateDockerTokens(swarm: Swarm, { Version, Spec }: DockerSwarm): Promise<void> {
  const path = `/swarm/update?version=${Version.Index}&rotateWorkerToken=true&rotateManagerToken=true`;
  await swarm.engine({ method: 'POST', path, body: Spec });
}

export async function startDockerRotation(swarm: Swarm, { Version, Spec }: DockerSwarm): Promise<void> {
  const { SigningCACert: _certificate, SigningCAKey: _key, ...settings } = Spec.CAConfig;
  const body = { ...Spec, CAConfig: { ...settings, ForceRotate: settings.ForceRotate + 1 } };
  await swarm.engine({ method: 'POST', path: `/swarm/update?version=${Version.Index}`, body });
}

/** Returns the settings once no rotation is in progress. Throws `partly` after `timeoutMs`. */
export async function awaitDockerRotation(ws: WorkspaceView, swarm: Swarm, timeoutMs: number): Promise<DockerSwarm> {
  const ended = async (): Promise<DockerSwarm | null> => {
    const settings = await readDockerSwarm(swarm);
    return settings?.RootRotationInProgress ? null : settings;
  };
  const settings = await lookFor(ended, { forMs: timeoutMs, everyMs: POLL_MS }, ws.signal);
  if (settings !== null) return settings;

  throw new BeltError('partly', 'Docker still trusts its former CA, because a node has not renewed its certificate', {
    hint: { commands: [cmd`belt docker node ls`], text: 'Start or remove the nodes that are down.' },
  });
}
