/** Filters and sorts the rows of a list, and selects its columns. Pure. */
import { BeltError } from '../../errors.ts';
import { matchesStars } from '../../input/wildcards.ts';
import { cellsOf, type Columns } from './table.ts';

export interface ListOptions {
  /** `KEY=VALUE` or `KEY!=VALUE`, with `*` as a wildcard. Exact values of one key are alternatives. */
  readonly filter?: readonly string[] | undefined;
  /** The sort key. A trailing `-` reverses the order. */
  readonly sort?: string | undefined;
  /** Comma-separated keys. */
  readonly columns?: string | undefined;
}

/** A table row and its JSON document. */
interface Entry<Row> {
  readonly row: Row;
  readonly document: object;
}

/** Selects rows and columns. A key is a field (`labels.disk`) or a heading. Throws `usage` for any other key. */
export function arrange<Row>(
  entries: readonly Entry<Row>[],
  columns: Columns<Row>,
  { filter = [], sort, columns: requested }: ListOptions,
): { readonly entries: readonly Entry<Row>[]; readonly columns: Columns<Row> } {
  const read = readerOf(entries, columns);
  const hasLabels = entries.some(({ document }) => 'labels' in document);
  const conditions = filter.flatMap((text) => text.split(',')).map((text) => conditionOf(text, read, hasLabels));
  const conditionGroups = [...Map.groupBy(conditions, ({ exactKey }, index) => exactKey ?? index).values()];
  const kept = entries.filter((entry) => conditionGroups.every((anyOf) => anyOf.some(({ test }) => test(entry))));
  const [, key = '', descending = ''] = /^(.+?)(-?)$/.exec(sort ?? '') ?? [];
  const sorted = key === '' ? kept : sortedBy(kept, read(key));
  const shown = requested === undefined ? columns : columnsOf(requested.split(','), entries, columns, read);
  return { entries: descending === '' ? sorted : sorted.toReversed(), columns: shown };
}

type Read<Row> = (key: string) => (entry: Entry<Row>) => string;

const normalize = (text: string): string => text.toLowerCase().replaceAll(/[ _-]/g, '');

/** Returns a function that reads a key from a row. Keys ignore case, spaces, dashes and underscores. */
function readerOf<Row>(entries: readonly Entry<Row>[], columns: Columns<Row>): Read<Row> {
  const headings = Object.keys(columns);
  const fields = [...new Set(entries.flatMap(({ document }) => Object.keys(document)))];
  return (key) => {
    const [first = '', ...inner] = key.split('.');
    const field = fields.find((name) => normalize(name) === normalize(first));
    const heading = headings.findIndex((name) => normalize(name) === normalize(key));
    if (field === undefined && heading < 0 && entries.length > 0) {
      // `ip` is a part of publicIpv4, and `regoin` has the letters of region.
      const letters = (text: string): string => [...normalize(text)].sort().join('');
      const suggestion = fields.find(
        (name) => normalize(name).includes(normalize(key)) || letters(name) === letters(key),
      );
      throw new BeltError('usage', `Unknown column '${key}'. Available columns: ${fields.join(', ')}`, {
        hint: /^labels?$/i.test(key)
          ? 'This list has no labels. The range @label:NAME=VALUE selects machines by their node label.'
          : undefined,
        slip: suggestion === undefined ? undefined : { typed: key, meant: suggestion },
      });
    }
    return ({ row, document }) => {
      if (field === undefined) return cellsOf(row, columns)[heading] ?? '';
      const value = inner.length === 0 ? fieldOf(document, field) : fieldOf(fieldOf(document, field), inner.join('.'));
      return textOf(value);
    };
  };
}

const fieldOf = (source: unknown, name: string): unknown =>
  typeof source === 'object' && source !== null && Object.hasOwn(source, name)
    ? (source as Record<string, unknown>)[name]
    : undefined;

function textOf(value: unknown): string {
  if (value === undefined || value === null) return '';
  if (Array.isArray(value)) return value.map(textOf).join(',');
  if (typeof value !== 'object') return String(value);
  return Object.entries(value)
    .map(([key, one]) => `${key}=${textOf(one)}`)
    .join(',');
}

interface Condition<Row> {
  /** The key of a `KEY=VALUE` filter without wildcards, otherwise null. */
  readonly exactKey: string | null;
  readonly test: (entry: Entry<Row>) => boolean;
}

function conditionOf<Row>(text: string, read: Read<Row>, hasLabels: boolean): Condition<Row> {
  const [, key = '', negation, value = ''] = /^([^=!]+)(!?)=(.*)$/.exec(text) ?? [];
  if (key === '') throw new BeltError('usage', `Invalid --filter '${text}': expected KEY=VALUE`);
  if (hasLabels && /^(node\.)?labels?$/i.test(key))
    return {
      ...labelCondition(value, negation === ''),
      exactKey: normalize(key) === 'labels' && negation === '' && !value.includes('*') ? 'labels' : null,
    };
  const readValue = read(key);
  // Only the first part of a key ignores case: `labels.a` and `labels.A` are different labels.
  const exactKey = negation === '' && !value.includes('*') ? key.replace(/^[^.]+/, normalize) : null;
  return { exactKey, test: (entry) => matchesStars(value, readValue(entry)) === (negation === '') };
}

/** Docker's `label=NAME` and `label=NAME=VALUE`. Several `label` filters must all match; `labels` are alternatives. */
function labelCondition<Row>(expected: string, isPresent: boolean): Condition<Row> {
  const isExpected = (text: string): boolean => matchesStars(expected, text);
  const matches = (labels: object): boolean =>
    isExpected(textOf(labels)) ||
    Object.entries(labels).some(([name, value]) => isExpected(name) || isExpected(`${name}=${textOf(value)}`));
  return { exactKey: null, test: ({ document }) => matches(fieldOf(document, 'labels') ?? {}) === isPresent };
}

/** Sorts by a key in natural order (node2 before node10). Creating the collator takes a tenth of a listing's time. */
function sortedBy<Row>(
  entries: readonly Entry<Row>[],
  readValue: (entry: Entry<Row>) => string,
): readonly Entry<Row>[] {
  const { compare } = new Intl.Collator('en', { numeric: true });
  return entries.toSorted((a, b) => compare(readValue(a), readValue(b)));
}

function columnsOf<Row>(
  keys: readonly string[],
  entries: readonly Entry<Row>[],
  columns: Columns<Row>,
  read: Read<Row>,
): Columns<Row> {
  const byRow = new Map(entries.map((entry) => [entry.row, entry]));
  const chosen = keys.map((key) => {
    const known = Object.entries(columns).find(([heading]) => normalize(heading) === normalize(key));
    if (known !== undefined) return known;
    const readValue = read(key);
    const cell = (row: Row): string => {
      const entry = byRow.get(row);
      return entry === undefined ? '' : readValue(entry);
    };
    return [key.toUpperCase(), cell] as const;
  });
  return Object.fromEntries(chosen);
}
