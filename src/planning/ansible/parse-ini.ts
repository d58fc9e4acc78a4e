/** Reads an INI inventory, and `ansible.cfg`. Pure. Throws {@link InventoryError}. */
import { InventoryError, readingAt } from './host-patterns.ts';
import { type Inventory, UNGROUPED, type Variable, type Variables } from './inventory.ts';

const SECTION = /^\[([^:\]\s]+)(?::(\w+))?\]\s*(?:#.*)?$/;

/** The lines without comments, each with its place. */
function* linesOf(file: string, text: string): Generator<{ readonly line: string; readonly place: string }> {
  for (const [at, untrimmed] of text.split('\n').entries()) {
    const line = untrimmed.trim();
    if (line !== '' && !/^[#;]/.test(line)) yield { line, place: `${file}:${at + 1}` };
  }
}

/** Splits a line as a shell does, in one pass. */
function wordsOf(line: string): string[] {
  const words: string[] = [];
  let word: string | null = null;
  let quote = '';
  for (let at = 0; at < line.length; at += 1) {
    const character = line.charAt(at);
    const next = line.charAt(at + 1);
    if (character === '\\' && (quote === '' || (quote === '"' && /["\\]/.test(next)))) {
      word = (word ?? '') + next;
      at += 1;
    } else if (quote !== '') {
      if (character === quote) quote = '';
      else word += character;
    } else if (character === '#') break;
    else if (/['"]/.test(character)) {
      quote = character;
      word ??= '';
    } else if (/\S/.test(character)) word = (word ?? '') + character;
    else if (word !== null) {
      words.push(word);
      word = null;
    }
  }

  if (quote !== '') throw new InventoryError('A quote is not closed');
  return word === null ? words : [...words, word];
}

/** Ansible reads a value as a Python literal if it is one. A comment may then follow it. */
function literalOf(value: string): string | null {
  const [, single, double, number] = /^(?:'([^']*)'|"([^"]*)"|(\d+))\s*(?:#.*)?$/.exec(value) ?? [];
  const text = single ?? double ?? number ?? value;
  return text === '' || value === 'None' ? null : text;
}

/** The error does not quote the text, which may be part of a password. */
function assignmentOf(text: string, place: string): [string, Variable] {
  const at = text.indexOf('=');
  if (at < 1) throw new InventoryError('Expected KEY=VALUE. Quote a value that contains spaces');
  return [text.slice(0, at).trim(), { text: literalOf(text.slice(at + 1).trim()), place }];
}

export function readIni(inventory: Inventory, file: string, text: string): void {
  let group = UNGROUPED;
  let kind = 'hosts';
  const readEntry = ([pattern = '', ...words]: readonly string[], place: string): void => {
    if (kind === 'children') inventory.addChild(group, pattern, place);
    else inventory.addHosts(group, { pattern, place }, new Map(words.map((word) => assignmentOf(word, place))));
  };
  const readLine = (line: string, place: string): void => {
    const section = SECTION.exec(line);
    if (section !== null) {
      [, group = '', kind = 'hosts'] = section;
      if (!['hosts', 'vars', 'children'].includes(kind)) throw new InventoryError(`Unknown section type :${kind}`);
    } else if (kind === 'vars') inventory.addVariables(group, new Map([assignmentOf(line, place)]));
    else readEntry(wordsOf(line), place);
  };

  for (const { line, place } of linesOf(file, text)) readingAt(place, () => readLine(line, place));
}

/** The settings of an `ansible.cfg`, as `section.key`. */
export function readConfig(file: string, text: string): Variables {
  const settings = new Map<string, Variable>();
  let section = '';
  for (const { line, place } of linesOf(file, text)) {
    section = /^\[([^\]]+)\]/.exec(line)?.[1] ?? section;
    const [, key, value = ''] = /^(\w+)\s*[=:](.*)$/.exec(line) ?? [];
    const [withoutComment = ''] = value.split(/\s;/);
    if (key !== undefined)
      settings.set(`${section}.${key.toLowerCase()}`, { text: literalOf(withoutComment.trim()), place });
  }
  return settings;
}
