/** What the fake's actions share: the form of a call, and how EC2 filters what it lists. */
import type { Settings } from './service.ts';
import type { Region } from './state.ts';
import { listOf, textOf, type Form, type Xml } from './xml.ts';

export type Params = { [key: string]: Form };
export type Action = (region: Region, p: Params, settings: Settings) => Xml;

export const texts = (form: Form | undefined): string[] =>
  listOf(form).filter((t): t is string => typeof t === 'string');
export const tagSet = (tags: ReadonlyMap<string, string>): Xml => [...tags].map(([key, value]) => ({ key, value }));

/** The items that every filter of the call matches; `read` gives a field by EC2's name for it. `?` is optional. */
export function filtered<T>(items: readonly T[], p: Params, read: (item: T, name: string) => string | undefined): T[] {
  const pattern = (v: string): RegExp =>
    new RegExp(
      `^${v
        .replace(/[.+^${}()|[\]\\]/g, '\\$&')
        .replaceAll('*', '.*')
        .replaceAll('?', '.?')}$`,
    );
  const filters = listOf(p['Filter']).map((f) => ({
    name: textOf(f, 'Name') ?? '',
    patterns: texts((f as Params)['Value']).map(pattern),
  }));
  return items.filter((item) =>
    filters.every(({ name, patterns }) => {
      // A filter on a tag never matches a resource without that tag, not even with `*`.
      const value = read(item, name);
      return value !== undefined && patterns.some((one) => one.test(value));
    }),
  );
}
