/**
 * A stack's releases. Each is a Docker config, so that every operator sees it and a backup contains it. Only a config's
 * labels can change, so the status is a label.
 */
import { gunzipSync, gzipSync } from 'node:zlib';
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { StackFile } from '../../planning/stacks/compose.ts';
import { type EngineApi, readList } from './read-stack.ts';
import { ContainerServiceSpec, filtered } from '../../planning/docker/objects.ts';
import { type Grant, TOKEN_LABEL, decodeGrant } from '../../planning/tokens/grant.ts';

const LABEL = {
  stack: 'belt.release.stack',
  status: 'belt.release.status',
  services: 'belt.release.services',
} as const;
const CONTENT_BYTES_MAX = 32 * 1024 * 1024;

const Content = v.object({
  version: v.literal(1),
  number: v.pipe(v.number(), v.safeInteger()),
  createdAt: v.string(),
  by: v.string(),
  description: v.string(),
  file: StackFile,
  /** What a failure restores: the earlier specification of each changed service, or null for a new one. */
  undo: v.record(v.string(), v.nullable(ContainerServiceSpec)),
});
export type ReleaseContent = v.InferOutput<typeof Content>;

/** Each service after a successful deployment: its image as Docker resolved it, and a digest of its settings. */
const Deployed = v.record(v.string(), v.object({ image: v.string(), settings: v.string() }));
export type DeployedServices = v.InferOutput<typeof Deployed>;

const STATUSES = ['deploying', 'deployed', 'failed', 'rolled back', 'interrupted'] as const;
export type ReleaseStatus = (typeof STATUSES)[number];

export interface Release extends ReleaseContent {
  readonly stack: string;
  readonly id: string;
  readonly status: ReleaseStatus;
  /** The grant of the deploy token that last wrote it, as the agent recorded it. */
  readonly grant?: Grant;
  readonly deployed: DeployedServices;
}

export const StoredConfig = v.object({
  ID: v.string(),
  Version: v.object({ Index: v.number() }),
  Spec: v.looseObject({
    Name: v.string(),
    Labels: v.nullish(v.record(v.string(), v.string()), {}),
    Data: v.optional(v.string(), ''),
  }),
});

/** The releases of a stack, or of all stacks for null, the oldest first. Throws `state_newer` for an unreadable one. */
export async function readReleases(swarm: EngineApi, stack: string | null): Promise<Release[]> {
  const label = stack === null ? LABEL.stack : `${LABEL.stack}=${stack}`;
  const configs = await readList(swarm, filtered('/configs', { label: [label] }), StoredConfig);
  const releases = configs.map(({ ID: id, Spec: { Name, Labels, Data } }): Release => {
    try {
      const text = gunzipSync(Buffer.from(Data, 'base64'), { maxOutputLength: CONTENT_BYTES_MAX }).toString();
      const status = v.parse(v.picklist(STATUSES), Labels[LABEL.status]);
      const deployed = v.parse(Deployed, JSON.parse(Labels[LABEL.services] ?? '{}'));
      return {
        ...v.parse(Content, JSON.parse(text)),
        stack: Labels[LABEL.stack] ?? '',
        id,
        status,
        deployed,
        ...(TOKEN_LABEL in Labels && { grant: decodeGrant(Labels[TOKEN_LABEL]) }),
      };
    } catch (cause) {
      throw new BeltError(
        'state_newer',
        `The release record ${Name} is invalid or was written by a newer version of belt`,
        { cause, hint: cmd`belt docker config inspect ${Name}` },
      );
    }
  });
  return releases.toSorted((a, b) => a.number - b.number);
}

/** With `deployed`, the release records a state that is running already. */
export async function createRelease(
  swarm: EngineApi,
  stack: string,
  content: ReleaseContent,
  deployed?: DeployedServices,
): Promise<Release> {
  const status = deployed === undefined ? 'deploying' : 'deployed';
  const body = {
    Name: `belt-release-${stack}-${content.number}`,
    Labels: {
      [LABEL.stack]: stack,
      [LABEL.status]: status,
      ...(deployed && { [LABEL.services]: JSON.stringify(deployed) }),
    },
    Data: gzipSync(JSON.stringify(content)).toString('base64'),
  };
  const { ID: id } = v.parse(
    v.object({ ID: v.string() }),
    await swarm.engine({ method: 'POST', path: '/configs/create', body }),
  );
  return { ...content, stack, id, status, deployed: deployed ?? {} };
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

/** The images that a rollback to these releases needs. */
export function imagesOf(releases: readonly Release[]): string[] {
  return releases
    .filter(isRestorable)
    .flatMap(({ file, deployed, undo }) => [
      ...Object.entries(file.services).map(([name, { image }]) => deployed[name]?.image ?? image),
      ...Object.values(undo).flatMap((spec) => spec?.TaskTemplate.ContainerSpec.Image ?? []),
    ]);
}

/** A release that succeeded can be rolled back to, and an unfinished one can be resumed. */
export const isRestorable = ({ status }: Release): boolean => status === 'deployed' || status === 'deploying';
