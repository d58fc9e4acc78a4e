/**
 * A stack's releases. Each is a Docker config, so that every operator sees it and a backup contains it. Only a config's
 * labels can change, so the status is a label.
 */
import { gzipSync } from 'node:zlib';
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { type EngineApi, readList } from './read-stack.ts';
import { filtered } from '../../planning/docker/objects.ts';
import { encodeGrant, type Grant, TOKEN_LABEL } from '../../planning/tokens/grant.ts';
import {
  blocksStack,
  type DeployedServices,
  LABEL,
  parseReleases,
  type Release,
  type ReleaseContent,
  type ReleaseStatus,
  StoredConfig,
} from '../../swarm-agent/protocol/releases.ts';

/**
 * The releases of a stack, or of all stacks for null, the oldest first. For one stack, it throws `state_newer` if a
 * release is newer than this belt, or is unreadable although no deploy token wrote it.
 */
export async function readReleases(swarm: EngineApi, stack: string | null): Promise<Release[]> {
  const label = stack === null ? LABEL.stack : `${LABEL.stack}=${stack}`;
  const configs = await readList(swarm, filtered('/configs', { label: [label] }), StoredConfig);
  const releases = parseReleases(configs);

  const blocking = releases.find(blocksStack);
  if (stack === null || blocking === undefined) return releases;
  const name = `belt-release-${stack}-${blocking.number}`;
  throw new BeltError(
    'state_newer',
    `The release record ${name} is invalid or was written by a newer version of belt`,
    {
      hint: cmd`belt docker config inspect ${name}`,
    },
  );
}

/** With `deployed`, the release records a state that is running already. `grant` marks a copy of a token's. */
export async function createRelease(
  swarm: EngineApi,
  stack: string,
  { grant, ...content }: ReleaseContent & { readonly grant?: Grant | undefined },
  deployed?: DeployedServices,
): Promise<Release> {
  const status = deployed === undefined ? 'deploying' : 'deployed';
  const body = {
    Name: `belt-release-${stack}-${content.number}`,
    Labels: {
      [LABEL.stack]: stack,
      [LABEL.status]: status,
      ...(grant && { [TOKEN_LABEL]: encodeGrant(grant) }),
      ...(deployed && { [LABEL.services]: JSON.stringify(deployed) }),
    },
    Data: gzipSync(JSON.stringify(content)).toString('base64'),
  };
  const { ID: id } = v.parse(
    v.object({ ID: v.string() }),
    await swarm.engine({ method: 'POST', path: '/configs/create', body }),
  );
  return { ...content, ...(grant && { grant }), stack, id, status, deployed: deployed ?? {} };
}

export async function finishRelease(
  swarm: EngineApi,
  release: Release,
  status: ReleaseStatus,
  deployed: DeployedServices = {},
): Promise<Release> {
  const path = `/configs/${encodeURIComponent(release.id)}`;
  const { Spec, Version } = v.parse(StoredConfig, await swarm.engine({ method: 'GET', path }));
  const Labels = { ...Spec.Labels, [LABEL.status]: status, [LABEL.services]: JSON.stringify(deployed) };
  await swarm.engine({ method: 'POST', path: `${path}/update?version=${Version.Index}`, body: { ...Spec, Labels } });
  return { ...release, status, deployed };
}
