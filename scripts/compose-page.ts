/** Generates docs/reference/compose.md from the table that drives the conversion. */
import { SETTING_ROWS, type Treatment } from '../src/planning/stacks/settings.ts';
import { capitalized } from './reference-pages.ts';

type Row = readonly [keys: string, treatment: Treatment, note?: string, engine?: string];

const RESULTS: Readonly<Record<Treatment, string>> = {
  kept: 'Kept',
  extra: 'Kept',
  converted: 'Converted',
  local: 'Not deployed',
  ignored: 'Dropped with a warning',
  refused: 'Refused',
};

function item([keys, , note = '', engine]: Row): string {
  const names = keys.replaceAll(/\S+/g, '`$&`').replaceAll(' ', ', ');
  const text = `${engine === undefined ? '' : `Requires Docker Engine ${engine}.`} ${note}`.trim();
  return text === '' ? `- ${names}` : `- ${names}: ${text}`;
}

function section(title: string, rows: readonly Row[]): string[] {
  const byResult = Map.groupBy(rows, ([, treatment]) => RESULTS[treatment]);
  const lists = [...new Set(Object.values(RESULTS))].flatMap((result) => {
    const items = byResult.get(result)?.map(item);
    return items === undefined ? [] : [`**${result}**\n`, ...items, ''];
  });
  return [`## ${capitalized(title)}\n`, ...lists];
}

export function composePage(): string {
  return [
    '# Compose settings\n',
    'What [`belt deploy`](../guides/deploy.md) does with each key. A key that is not listed is dropped with a warning.',
    'A refusal exits with 2 before anything changes.\n',
    ...Object.entries<readonly Row[]>(SETTING_ROWS).flatMap(([title, rows]) => section(title, rows)),
  ].join('\n');
}
