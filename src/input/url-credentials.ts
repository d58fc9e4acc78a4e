/** Recognizes URLs that must not be passed on, for example in user data. Pure. */

/** Some registries and download sites take an access token as a segment of the path. */
const isTokenLike = (segment: string): boolean =>
  segment.split(/[-_.]/).some((word) => word.length >= 12 && /\d|[a-z][A-Z]/.test(word)) ||
  (segment.length >= 16 && /\d/.test(segment) && /[a-z]/.test(segment) && /[A-Z]/.test(segment));

/** Whether the URL has a login, a query or a random-looking path segment. An invalid URL may hold anything. */
export function mayHoldCredential(text: string): boolean {
  if (!URL.canParse(text)) return true;

  const { username, password, search, hash, pathname } = new URL(text);
  return `${username}${password}${search}${hash}` !== '' || pathname.split('/').some(isTokenLike);
}
