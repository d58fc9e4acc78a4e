/** Detects likely mistakes in the arguments of `create` and suggests corrections. Pure. */
import { BeltError } from '../../errors.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';

/** A bare number up to this value is read as a machine count or as GB. A larger one is read as MB. */
const COUNT_MAX = 64;

const SIZE = /^\d+(mb|gb|tb)$/i;

/** Throws `usage` for a size that is a bare number, comes last or is given twice, and suggests `typed` corrected. */
export function requireSize(
  size: string,
  ranges: readonly string[],
  typed: readonly string[] = ['create', size, ...ranges],
): void {
  const last = ranges.at(-1) ?? '';
  if (SIZE.test(last) && !SIZE.test(size))
    throw new BeltError('usage', `Wrong argument order: expected SIZE first, but got '${size}'`, {
      hint: verbatim(['belt', ...typed.flatMap((word) => (word === last ? [] : word === size ? [last, size] : word))]),
    });
  requireOneSize(size, ranges, typed);
  if (SIZE.test(size)) refuseCount(ranges, typed);
  if (!/^\d+$/.test(size)) return;
  const [unit = ''] = ranges;
  if (/^(mb?|gb?|tb?)$/i.test(unit))
    throw new BeltError('usage', `Invalid size '${size} ${unit}': remove the space`, {
      hint: verbatim(['belt', ...typed.flatMap((word) => (word === unit ? [] : word === size ? size + unit : word))]),
    });
  const [name = 'node'] = ranges;
  const isCount = Number(size) <= COUNT_MAX && ranges.length === 1 && /^[a-z]+$/.test(name);
  const sized = `${size}${Number(size) <= COUNT_MAX ? 'gb' : 'mb'}`;
  const replacements = new Map(
    isCount
      ? [
          [size, '512mb'],
          [name, `${name}[1:${size}]`],
        ]
      : [[size, sized]],
  );
  throw new BeltError('usage', `The size ${size} requires a unit, such as ${size}mb or ${size}gb`, {
    hint: verbatim(['belt', ...typed.map((word) => replacements.get(word) ?? word)]),
  });
}

/** Throws `usage` for a name with a count, as in `web 3`, which would create machines named web and 3. */
function refuseCount(ranges: readonly string[], typed: readonly string[]): void {
  const name = ranges.find((word) => /^[a-z][a-z-]*$/.test(word));
  const count = ranges.find((word) => /^[1-9]\d{0,3}$/.test(word));
  if (ranges.length !== 2 || name === undefined || count === undefined) return;

  const words = typed.toSpliced(typed.lastIndexOf(count), 1);
  throw new BeltError('usage', `Specify the number of machines as a range, or ${count} would be read as a name`, {
    hint: verbatim(['belt', ...words.with(words.lastIndexOf(name), `${name}[1:${count}]`)]),
  });
}

function requireOneSize(size: string, ranges: readonly string[], typed: readonly string[]): void {
  const second = ranges.find((word) => SIZE.test(word));
  if (second !== undefined && SIZE.test(size))
    throw new BeltError('usage', `Only one size is allowed, so '${second}' would be read as a machine name`, {
      hint: verbatim(['belt', ...typed.filter((word) => word !== second)]),
    });
}

/** Names that clouds give to their regions: `sgp1`, `us-east-1`, `westeurope`. */
const CITY = /^(nyc|sfo|ams|sgp|lon|fra|tor|blr|syd|atl|ric)\d$/;
const REGION = /^([a-z]{2}(-[a-z]+)+-\d[a-z]?|[a-z]*(north|south|east|west|central)[a-z]*\d?)$/;

/** Throws `usage` for `--region sgp1 nyc3`, which would create a machine named nyc3. `offered`: the known regions. */
export function refuseSplitRegions(typed: readonly string[], offered: readonly string[] = []): void {
  const at = typed.indexOf('--region') + 1;
  const after = typed.slice(at + 1);
  const end = after.findIndex((word, index) => {
    const isContinuation = (after[index - 1] ?? typed[at] ?? '').endsWith(',');
    const parts = word.split(',').filter((part) => part !== '');
    const isRegion = (part: string): boolean => CITY.test(part) || REGION.test(part) || offered.includes(part);
    return word.startsWith('-') || !(isContinuation || parts.every(isRegion));
  });
  const more = end < 0 ? after : after.slice(0, end);
  if (at === 0 || more.length === 0) return;
  const regions = [typed[at] ?? '', ...more].join(',').replace(/,{2,}/g, ',').replace(/,$/, '');
  throw new BeltError(
    'usage',
    `Separate regions with commas and no spaces, or ${more.join(' ')} would be read as a machine name`,
    {
      hint: verbatim(['belt', ...typed.slice(0, at), regions, ...after.slice(more.length)]),
    },
  );
}

/** Finds names such as `node1-5` or `node1-node5`, and suggests a range for each. */
export function likelyRanges(names: readonly string[]): { readonly name: string; readonly range: string }[] {
  return names.flatMap((name) => {
    const [, prefix, from, secondPrefix = '', to] = /^([a-z]+)(\d+)-([a-z]*)(\d+)$/.exec(name) ?? [];
    const isRange =
      prefix !== undefined && (secondPrefix === '' || secondPrefix === prefix) && Number(from) < Number(to);
    return isRange ? [{ name, range: `${prefix}[${from}:${to}]` }] : [];
  });
}
