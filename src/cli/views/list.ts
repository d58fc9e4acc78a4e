/** The options and output formats that all lists share. */
import { quoted } from '../../hint.ts';
import { arrange, type ListOptions } from '../output/list.ts';
import type { Columns } from '../output/table.ts';
import type { Command } from '../command.ts';
import type { Context } from '../command-context.ts';
import { flag, oneOf, text } from '../options.ts';
import { toJson, toYaml } from '../output/serialize.ts';

export const LIST = {
  quiet: { alias: 'q', ...flag('Only print names') },
  output: { alias: 'o', ...oneOf(['wide', 'json', 'yaml', 'name'], 'Output format') },
  columns: text('Columns or JSON fields to show, such as name,region'),
  filter: { ...text('Filter by KEY=VALUE, KEY!=VALUE or label=NAME[=VALUE] (* is a wildcard)'), array: true },
  sort: text('Sort by a column (KEY- for descending order)'),
  watch: { alias: 'w', ...flag('Refresh every two seconds') },
} as const;

/** The parsed {@link LIST} options. */
export interface ListFlags extends ListOptions {
  readonly quiet?: boolean | undefined;
  readonly output?: string | undefined;
  readonly watch?: boolean | undefined;
}

export interface ListShape<Row> {
  /** The JSON form of a row. Defaults to the row itself. */
  readonly document?: (row: Row) => object;
  /** The name of a row whose document has none. */
  readonly name?: (row: Row) => string;
  readonly columns: Columns<Row>;
  readonly wide?: Columns<Row>;
}

export async function showList<Row extends object>(
  ctx: Context,
  flags: ListFlags,
  rows: readonly Row[],
  { document = (row) => row, name, columns, wide = {} }: ListShape<Row>,
): Promise<void> {
  const all = flags.output === 'wide' ? { ...columns, ...wide } : columns;
  const entries = rows.map((row) => ({ row, document: document(row) }));
  const shown = arrange(entries, all, flags);
  if (rows.length > 0 && shown.entries.length === 0) {
    const { filter = [] } = flags;
    // Docker matches a prefix here. belt does not, because `name=node1` must not select node10 for removal.
    const exact = filter.find((one) => /^(name|id)=[^*,]+$/.test(one));
    const advice = exact === undefined ? '' : `. To match a prefix, use ${quoted(`${exact}*`)}`;
    ctx.ui.note(`None of the ${rows.length} rows matches ${filter.join(' and ')}${advice}`);
  }
  const documents = shown.entries.map((entry) => entry.document);
  if (flags.quiet === true || flags.output === 'name') {
    const names = shown.entries.map(
      (entry) => name?.(entry.row) ?? ('name' in entry.document ? entry.document.name : ''),
    );
    return ctx.ui.report(names, (ui) => {
      for (const one of names) ui.line(String(one));
    });
  }
  if (flags.output === 'json') return ctx.ui.raw('stdout', `${toJson(documents)}\n`);
  if (flags.output === 'yaml') return ctx.ui.raw('stdout', await toYaml(documents));
  ctx.ui.report(documents, (ui) =>
    ui.table(
      shown.entries.map(({ row }) => row),
      shown.columns,
      flags.watch !== true,
    ),
  );
}

/** Whether `--watch` reruns the command. `swarm status` has its own `--watch`, which prints changes. */
export function isWatchedList({ options }: Command): boolean {
  return options['watch'] === LIST.watch;
}
