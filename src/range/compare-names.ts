/** The natural order of machine names. Pure. */

/**
 * Sorts `node2` before `node10`: digits by value, other characters by code point. For valid names this matches a
 * numeric Intl.Collator, which takes longer to construct than a list takes to sort.
 */
export function compareNames(a: string, b: string): number {
  let start = 0;
  while (start < a.length && a[start] === b[start]) start += 1;
  while (isDigitAt(a, start - 1)) start -= 1;
  const left = digitsAt(a, start);
  const right = digitsAt(b, start);
  if (left === '' || right === '') return byCode(a, b);
  // Every command sorts its machines, and most neighbours differ only in a number of the same length.
  if (left.length === right.length && left !== right) return byCode(left, right);

  const x = left.replace(/^0+/, '');
  const y = right.replace(/^0+/, '');
  return (
    x.length - y.length ||
    byCode(x, y) ||
    compareNames(a.slice(start + left.length), b.slice(start + right.length)) ||
    byCode(a, b)
  );
}

function isDigitAt(name: string, at: number): boolean {
  const character = name.charAt(at);
  return character >= '0' && character <= '9';
}

function digitsAt(name: string, start: number): string {
  let end = start;
  while (isDigitAt(name, end)) end += 1;
  return name.slice(start, end);
}

function byCode(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
