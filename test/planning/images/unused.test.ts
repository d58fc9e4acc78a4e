/** Which images a prune removes from a node. */
import { expect, test } from 'vitest';

import { imageReference, storedDigest } from '../../../src/planning/images/reference.ts';
import { unusedImages } from '../../../src/planning/images/unused.ts';

const [Id, digest] = [`sha256:${'a'.repeat(64)}`, `sha256:${'b'.repeat(64)}`];
const pulled = { Id, RepoTags: ['nginx:latest'], RepoDigests: [`nginx@${digest}`] };
const built = { ...pulled, RepoDigests: [] };

test.each<[string, typeof pulled, object, boolean]>([
  ['a pulled image', pulled, {}, true],
  ['another tag than the needed one', pulled, { needed: ['nginx:1'] }, true],
  ['a needed tag', pulled, { needed: ['docker.io/library/nginx'], all: true }, false],
  ['a needed digest', pulled, { needed: [`127.0.0.1:2374/web@${digest}`] }, false],
  ['a needed ID', pulled, { needed: ['a'.repeat(12)] }, false],
  ["a container's image", pulled, { inContainers: [Id], all: true }, false],
  ['an image built on the node', built, {}, false],
  ['an image built into the containerd store', { ...built, RepoDigests: [`nginx@${Id}`] }, {}, false],
  [
    'an image that Swarm pulled into the containerd store',
    { Id, RepoTags: [`nginx@${Id}`], RepoDigests: [`nginx@${Id}`] },
    { needed: ['nginx'] },
    true,
  ],
  [
    'a needed image in the containerd store',
    { Id, RepoTags: [`nginx@${Id}`], RepoDigests: [] },
    { needed: [`nginx:1@${Id}`] },
    false,
  ],
  ['a built image, with --all', built, { all: true }, true],
  ['a dangling image', { ...built, RepoTags: [] }, {}, true],
])('%s', (_what, image, options, isRemoved) => {
  expect(unusedImages([image], { needed: [], inContainers: [], all: false, ...options })).toEqual(
    isRemoved ? [image] : [],
  );
});

test.each([
  ['shop-web:latest', 'shop-web'],
  ['registry.example:5000/team/My_App:1', 'my-app'],
])('stored image %s is pulled from loopback by digest', (name, repository) => {
  const reference = imageReference({ name, digest });
  expect(reference).toBe(`127.0.0.1:2374/${repository}@${digest}`);
  expect([storedDigest(reference), storedDigest(`${name}@${digest}`)]).toEqual([digest, null]);
});
