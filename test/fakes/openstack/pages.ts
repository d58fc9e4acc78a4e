/** Paging by marker, as Nova, Neutron and Glance do it. */
import { OpenStackApiError } from './api-error.ts';

/** With this page size, every page is full. For tests that count requests. */
export const FULL_PAGE = 1000;
/** The marker that follows an empty first page. */
const AFTER_EMPTY = 'start';

/** Remembers the position of every item it has listed, so that a marker can outlive its item as in Nova. */
export class Pager {
  readonly #positions = new Map<string, number>();

  /**
   * One page of `items`, given oldest first, and the link to the next. A full page always has a link, even the last.
   * Below `FULL_PAGE`, a list with an odd number of items starts with an empty page.
   */
  page<T extends { readonly id: string }>(
    items: readonly T[],
    query: URLSearchParams,
    pageSize: number,
    order: 'newest first' | 'oldest first' = 'oldest first',
  ): { page: T[]; next: string | undefined } {
    for (const { id } of items) if (!this.#positions.has(id)) this.#positions.set(id, this.#positions.size + 1);
    const positionOf = (id: string): number => (this.#positions.get(id) ?? 0) * (order === 'oldest first' ? 1 : -1);
    const link = (marker: string): string => `http://inner.example/?marker=${marker}`;
    const marker = query.get('marker');
    if (marker === null && pageSize < FULL_PAGE && items.length % 2 === 1) return { page: [], next: link(AFTER_EMPTY) };
    const after = marker === null || marker === AFTER_EMPTY ? Number.NEGATIVE_INFINITY : positionOf(marker);
    const size = Math.min(Number(query.get('limit') ?? FULL_PAGE), pageSize);
    const rest = items.filter(({ id }) => positionOf(id) > after);
    const page = rest.toSorted((a, b) => positionOf(a.id) - positionOf(b.id)).slice(0, size);
    return { page, next: page.length === size ? link(page.at(-1)?.id ?? '') : undefined };
  }
}

/** Neutron refuses a marker whose item has been deleted. */
export function checkMarker(query: URLSearchParams, exists: (id: string) => boolean): void {
  const marker = query.get('marker');
  if (marker !== null && marker !== AFTER_EMPTY && !exists(marker))
    throw new OpenStackApiError(404, 'NotFound', `Resource ${marker} could not be found.`);
}

export const linksOf = (key: string, next: string | undefined): object =>
  next === undefined ? {} : { [`${key}_links`]: [{ rel: 'next', href: next }] };
