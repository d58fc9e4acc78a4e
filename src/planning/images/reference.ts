/** Names of images in the cluster's own registry. Pure. */
import { REGISTRY_PORT } from '../../net/ports.ts';

/** A loopback address, so the name can never resolve to a public registry. */
const PREFIX = `127.0.0.1:${REGISTRY_PORT}/`;

/** The name by which nodes pull a stored image. The repository is only a label; the digest selects the image. */
export function imageReference({ name, digest }: { readonly name: string; readonly digest: string }): string {
  const last = name.replace(/@.*$/, '').split('/').at(-1) ?? '';
  const repository =
    last
      .replace(/:.*$/, '')
      .toLowerCase()
      .match(/[a-z0-9]+/g)
      ?.join('-') ?? 'image';
  return `${PREFIX}${repository}@${digest}`;
}

/** The repository as an engine lists it: `docker.io/library/nginx:1` → `nginx`. */
export const repositoryOf = (reference: string): string =>
  reference
    .replace(/@.*$/, '')
    .replace(/:[^/]+$/, '')
    .replace(/^((index\.)?docker\.io\/)?(library\/)?/, '');

/** The digest in a reference to the cluster's registry, or null for any other image. */
export function storedDigest(reference: string): string | null {
  return reference.startsWith(PREFIX) ? (reference.split('@')[1] ?? null) : null;
}

/** The tag as an engine lists it: `docker.io/library/nginx` → `nginx:latest`. */
export const tagOf = (reference: string): string =>
  repositoryOf(reference) + (/:[^/]+$/.exec(reference.replace(/@.*$/, ''))?.[0] ?? ':latest');

/** Empty for a reference without a digest. */
export const digestOf = (reference: string): string => reference.split('@')[1] ?? '';

/** The repository with its registry, in one spelling: `nginx:1` → `docker.io/library/nginx`. */
function fullRepository(reference: string): string {
  const short = repositoryOf(
    reference
      .toLowerCase()
      .replace(/^([^/]+?)\.?(:443)?\//, '$1/')
      .replace(/^registry-1\.docker\.io\//, ''),
  );
  if (/^([^/]*[.:][^/]*|localhost)\//.test(short)) return short;
  return `docker.io/${short.includes('/') ? '' : 'library/'}${short}`;
}

/** Whether a pattern such as `registry.example/*` covers the image's repository, however either is spelled. */
export function matchesImage(pattern: string, reference: string): boolean {
  return globsOf(pattern).some((glob) => matchesGlob(glob, fullRepository(reference)));
}

const globsOf = (pattern: string): string[] => [pattern, fullRepository(pattern)].map((glob) => glob.toLowerCase());

const matchesGlob = (glob: string, text: string): boolean =>
  new RegExp(`^${glob.replaceAll(/[^\w*]/g, '\\$&').replaceAll(/\*+/g, '.*')}$`, 'i').test(text);

/** Whether `outer` matches every image that `inner` matches. */
export const coversPattern = (outer: string, inner: string): boolean =>
  globsOf(inner).every((text) => globsOf(outer).some((glob) => matchesGlob(glob, text)));

function globsOverlap(a: string, b: string): boolean {
  if (!a.includes('*') || !b.includes('*')) return matchesGlob(a, b) || matchesGlob(b, a);

  const start = (glob: string): string => glob.slice(0, glob.indexOf('*'));
  const end = (glob: string): string => glob.slice(glob.lastIndexOf('*') + 1);
  const startsAgree = start(a).startsWith(start(b)) || start(b).startsWith(start(a));
  return startsAgree && (end(a).endsWith(end(b)) || end(b).endsWith(end(a)));
}

/** False only if no image can match both patterns. */
export const mayOverlap = (a: string, b: string): boolean =>
  globsOf(a).some((one) => globsOf(b).some((other) => globsOverlap(one, other)));
