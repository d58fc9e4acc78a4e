/** Wraps text and columns to the terminal width. */

/** Narrower terminals are not wrapped, because no word would fit next to the first column. */
const COLUMNS_MIN = 30;

/** Wraps lines at `columns` (null: never). Continuations align with the last table column, or are indented by four. */
export function fold(text: string, columns: number | null): string {
  if (columns === null || columns < COLUMNS_MIN) return text;
  return text
    .split('\n')
    .flatMap((line) => foldLine(line, columns))
    .join('\n');
}

function foldLine(line: string, columns: number, indent = indentOf(line, columns)): string[] {
  if (line.length <= columns) return [line];
  const at = line.lastIndexOf(' ', columns);
  if (at <= indent) return [line];
  return [
    line.slice(0, at).trimEnd(),
    ...foldLine(' '.repeat(indent) + line.slice(at + 1).trimStart(), columns, indent),
  ];
}

function indentOf(line: string, columns: number): number {
  const leadingSpaces = /^ */.exec(line)?.[0].length ?? 0;
  const gap = line.slice(0, columns).lastIndexOf('  ');
  const column = gap + 2;
  return gap >= 0 && column > leadingSpaces && column <= columns * 0.6 ? column : leadingSpaces + 4;
}

/** Matches a suggested command within a sentence, unless it directly follows the `belt:` prefix. */
const SUGGESTED_COMMAND = /(?<=(?<!^belt): |; | or )belt [a-z][^;,]*/g;

/** Wraps text between words at `columns`. Suggested commands stay on one line so that they can be copied. */
export function foldText(text: string, columns: number | null): string {
  return fold(
    text.replace(SUGGESTED_COMMAND, (line) => line.replaceAll(' ', '\u00a0')),
    columns,
  ).replaceAll('\u00a0', ' ');
}

/** Returns the terminal width, or null for a pipe or an unknown width. */
export function widthOf(output: {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
}): number | null {
  return output.isTTY === true && (output.columns ?? 0) > 0 ? (output.columns ?? null) : null;
}
