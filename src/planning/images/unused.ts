/** Decides which of a node's images can be removed. Pure. */
import * as v from 'valibot';

import { digestOf, tagOf } from './reference.ts';

const References = v.pipe(
  v.nullish(v.array(v.string()), []),
  v.transform((names) => names.filter((name) => !name.startsWith('<none>'))),
);
export const NodeImage = v.object({ Id: v.string(), RepoTags: References, RepoDigests: References });
export type NodeImage = v.InferOutput<typeof NodeImage>;

/**
 * The images that no container uses and that are not `needed`. A tagged image that was never pulled may be the only
 * copy, so it is kept unless `all` is set.
 */
export function unusedImages(
  images: readonly NodeImage[],
  {
    needed,
    inContainers,
    all,
  }: { readonly needed: readonly string[]; readonly inContainers: readonly string[]; readonly all: boolean },
): NodeImage[] {
  const tags = new Set(needed.map(tagOf));
  const digests = new Set(needed.map(digestOf));
  const ids = needed.map((reference) => reference.replace(/^sha256:/, '')).filter((id) => /^[0-9a-f]{12,64}$/.test(id));
  return images.filter(({ Id, RepoTags: names, RepoDigests }) => {
    // The containerd image store lists an image that was pulled by digest under that name.
    const [pulled, RepoTags] = [
      names.filter((name) => name.includes('@')),
      names.filter((name) => !name.includes('@')),
    ];
    const isNeeded =
      RepoTags.some((tag) => tags.has(tagOf(tag))) ||
      [...RepoDigests, ...pulled].some((one) => digests.has(digestOf(one))) ||
      ids.some((id) => Id.startsWith(`sha256:${id}`));
    // The containerd image store gives a locally built image a repository digest that equals its ID.
    const mayBeOnlyCopy =
      RepoTags.length > 0 && pulled.length === 0 && RepoDigests.every((one) => digestOf(one) === Id);
    return !isNeeded && !inContainers.includes(Id) && (all || !mayBeOnlyCopy);
  });
}
