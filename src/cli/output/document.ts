/** Formatting helpers for JSON and text output. Pure. */
import { compressNames } from '../../range/compress.ts';

export { counted, spanOf } from '../../range/counted.ts';

/** Picks the fields of `source` that scripts may rely on, in the given order. */
export function fieldsOf<T extends object, K extends keyof T>(source: T, ...names: readonly K[]): Pick<T, K> {
  return Object.fromEntries(names.map((name) => [name, source[name]])) as Pick<T, K>;
}

/** Formats a UTC time for tables, such as `2026-01-02 03:04`. */
export function minuteOf(iso: string): string {
  return iso.slice(0, 16).replace('T', ' ');
}

/** Returns one line per distinct result, so that an outlier is not hidden among a hundred similar lines. */
export function grouped<Row extends { readonly name: string }>(
  rows: readonly Row[],
  messagesOf: (row: Row) => readonly string[],
): string[] {
  const texts = rows.flatMap((row) => messagesOf(row).map((text) => ({ name: row.name, text })));
  return [...Map.groupBy(texts, ({ text }) => text)].map(
    ([text, group]) => `${compressNames(group.map(({ name }) => name))}: ${text}`,
  );
}
