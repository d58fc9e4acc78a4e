/** The routes of Docker's API that a deploy token may use. Any other is denied. Pure. */

export type ObjectType = 'service' | 'network' | 'secret' | 'config';

/**
 * - `open`: reveals nothing about any stack.
 * - `list`, `tasks`: answered with the token's own objects only.
 * - `inspect`, `own`, `container`, `volume`: the object is resolved first, and must be the token's.
 * - `create`, `update`: the body must pass policy.ts as well.
 * - `image`: answered without the image's environment and history.
 */
type Rule = 'open' | 'list' | 'tasks' | 'inspect' | 'own' | 'container' | 'volume' | 'create' | 'update' | 'image';

const ID = '(?<id>[a-zA-Z0-9][\\w.-]*)';
const IMAGE = '[a-zA-Z0-9][\\w.:@-]*(?:/[a-zA-Z0-9][\\w.:@-]*)*';
const ANY = '(?<type>service|network|secret|config)s';
const LOGS = 'stdout stderr tail since until timestamps follow details';

/** The method and path, the rule, and the query parameters. */
const ROUTES = (
  [
    ['(?:GET|HEAD) /_ping', 'open', ''],
    ['GET /version', 'open', ''],
    [`GET /nodes(?:/${ID})?`, 'open', 'filters'],
    [`GET /distribution/${IMAGE}/json`, 'open', ''],
    ['POST /images/create', 'open', 'fromImage tag'],
    [`GET /images/${IMAGE}/json`, 'image', ''],
    ['GET /tasks', 'tasks', 'filters'],
    [`GET /${ANY}`, 'list', 'filters status'],
    [`POST /${ANY}/create`, 'create', ''],
    [`POST /(?<type>service|secret|config)s/${ID}/update`, 'update', 'version'],
    [`GET /${ANY}/${ID}`, 'inspect', 'insertDefaults'],
    [`DELETE /${ANY}/${ID}`, 'own', ''],
    [`GET /(?<type>service)s/${ID}/logs`, 'own', LOGS],
    [`GET /containers/${ID}/(?:json|logs)`, 'container', LOGS],
    [`GET /volumes/${ID}`, 'volume', ''],
  ] as const
).map(([pattern, rule, query]) => ({ pattern: new RegExp(`^${pattern}$`), rule, query: query.split(' ') }));

export interface TokenRoute {
  readonly rule: Rule;
  readonly type: ObjectType;
  readonly id: string;
  /** The URL for Docker, rebuilt from what was judged. `id` replaces the reference that the caller gave. */
  readonly url: (id?: string) => string;
}

/** Null for a route or a query parameter that is not listed. Escapes and dot segments match no route. */
export function matchRoute(method: string, url: string): TokenRoute | null {
  const [, version = '', path = '', search = ''] = /^(\/v1\.(?:4[1-9]|[5-9]\d))?(\/[^?]*)(?:\?(.*))?$/.exec(url) ?? [];
  const params = new URLSearchParams(search);
  const tail = search === '' ? '' : `?${params}`;
  for (const { pattern, rule, query } of ROUTES) {
    const match = pattern.exec(`${method} ${path}`);
    if (match === null || [...params.keys()].some((key) => !query.includes(key))) continue;
    // Without an image, this route imports the body.
    if (path === '/images/create' && !params.get('fromImage')) return null;
    const { type = 'service', id = '' } = match.groups ?? {};
    const pathTo = (resolved?: string): string =>
      resolved === undefined ? path : path.split('/').with(2, resolved).join('/');
    return { rule, type: type as ObjectType, id, url: (resolved) => version + pathTo(resolved) + tail };
  }
  return null;
}
