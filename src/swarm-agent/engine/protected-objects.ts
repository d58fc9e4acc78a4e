/** What a deploy token may delete in a protected cluster: only what a deployment itself removes. Pure. */
import type { SwarmObject } from '../../planning/tokens/policy.ts';
import type { ObjectType } from '../../planning/tokens/routes.ts';
import { blocksStack, isRestorable, keptReleases, type Release } from '../protocol/releases.ts';

/** `releases` are those of the object's stack, the oldest first. */
export function isRemovedByDeployment(type: ObjectType, object: SwarmObject, releases: readonly Release[]): boolean {
  if (type === 'network' || releases.some(blocksStack)) return false;
  if (type === 'service') return isDropped(object.name, releases.at(-1));

  const requires = (release: Release): boolean =>
    release.id === object.id || Object.values(release.file[`${type}s`]).some(({ name }) => name === object.name);
  return !keptReleases(releases).filter(isRestorable).some(requires);
}

/** Whether the running deployment no longer has the service, or has created it and may roll it back. */
function isDropped(service: string, release: Release | undefined): boolean {
  if (release?.status !== 'deploying') return false;

  const prefix = `${release.stack}_`;
  const name = service.startsWith(prefix) ? service.slice(prefix.length) : service;
  return !Object.hasOwn(release.file.services, name) || release.undo[name] === null;
}
