/** The current view and its filters are in the URL's fragment, such as `#/nodes?q=web`, so every view has a link. */
import { useEffect, useState } from 'preact/hooks';

import type { Subject } from './model.ts';
import { entryId } from './view-state.ts';

export interface Route {
  readonly view: string;
  /** The node, service or stack that is open. */
  readonly name: string | null;
  readonly params: URLSearchParams;
  /** Identifies the history entry. */
  readonly entry: string;
}

function currentRoute(): Route {
  const [path = '', search] = location.hash.replace(/^#\/?/, '').split(/\?(.*)/s);
  const [view = '', name] = path.split('/');
  // Unlike decodeURIComponent, URLSearchParams accepts invalid escapes.
  const decoded = name ? new URLSearchParams(`n=${name}`).get('n') : null;
  return { view, name: decoded, params: new URLSearchParams(search), entry: entryId() };
}

export function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useEffect(() => {
    const update = (): void => setRoute(currentRoute());
    addEventListener('hashchange', update);
    update();
    return () => removeEventListener('hashchange', update);
  }, []);
  return route;
}

/** Sets or clears a filter of the current view, without a new history entry. */
export function setParam(key: string, value: string): void {
  const { params } = currentRoute();
  if (value === '') params.delete(key);
  else params.set(key, value);
  history.replaceState(
    history.state,
    '',
    `${location.hash.split('?')[0] || '#/'}${params.size > 0 ? `?${params}` : ''}`,
  );
  dispatchEvent(new Event('hashchange'));
}

export const linkTo = ({ kind, name }: Subject): string => `#/${kind}s/${encodeURIComponent(name)}`;

export const stackLink = (name: string): string => `#/stacks/${encodeURIComponent(name)}`;

export const filterLink = (view: string, query: string): string => `#/${view}?${new URLSearchParams({ q: query })}`;

/** Lists the nodes with exactly this `key=value`: a label, or their `group` or `datacenter`. */
export const nodesLink = (term: string): string => filterLink('nodes', /\s|=$/.test(term) ? `"${term}"` : term);
