/** Suggests corrections for a malformed range. Pure. */
import { expandRange } from './expand.ts';

/** Replacements for typos, other tools' syntax and typographic characters. They are applied in order. */
const CORRECTIONS: readonly (readonly [RegExp, string])[] = [
  [/[\u2010-\u2015\u2212]/g, '-'],
  [/[^ -~]|["'`]/g, ''],
  // `ssh://root@node1:22` and `default/node1` are node1.
  [/^[a-z]+:\/\//, ''],
  [/^[\w.-]+@/, ''],
  [/:(22|237[678])$/, ''],
  [/^[a-z0-9-]+\/(?=[a-z])/, ''],
  [/[{(<]+|\[{2,}/g, '['],
  [/[})>]+|\]{2,}/g, ']'],
  [/^([^[]*)\]/, '$1'],
  [/ *([,;:[\]]) */g, '$1'],
  [/;/g, ','],
  [/^[,.: -]+|(?<=^[^[]*|\][^[]*)[,.: -]+$/g, ''],
  [/,{2,}/g, ','],
  // Outside of brackets: `node1:3`, `node1..node3`.
  [/(^|,)([a-z-]*[a-z])(\d+)(?::|\.{2,3})(?:\2)?(\d+)(?=,|$)/g, '$1$2[$3:$4]'],
];

const ADDRESS = /^\d+(\.\d+){3}$/;

/** `1-3` and `3:1` within brackets → `1:3`. */
function inBrackets(text: string): string {
  return text
    .replace(/(\d) *(?:-|\.{2,3}|::|=|to) *(?=\d)/g, '$1:')
    .replace(/(\d) +(?=\d)/g, '$1,')
    .replace(/(\d+):(\d+)/g, (both, first: string, last: string) =>
      Number(first) > Number(last) ? `${last}:${first}` : both,
    );
}

/** Returns valid ranges to suggest, the most likely first. Empty if `text` is an address or cannot be corrected. */
export function suggestedRanges(text: string): string[] {
  const plain = CORRECTIONS.reduce(
    (current, [wrong, right]) => current.replace(wrong, right),
    text.normalize('NFKD').toLowerCase(),
  ).replace(/\[([^\]]*)\]?/g, (_, inner: string) => `[${inBrackets(inner)}]`);
  if (ADDRESS.test(plain)) return [];
  const candidates = [plain.replace(/[_. ]+/g, '-'), plain.replace(/[_. ]+/g, ''), plain.replace(/\..*$/, '')];
  return [...new Set(candidates)].filter((candidate) => candidate !== text && isRange(candidate));
}

function isRange(text: string): boolean {
  try {
    return expandRange(text).length > 0;
  } catch {
    return false;
  }
}
