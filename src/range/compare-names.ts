/** The natural order of machine names. Pure. */

/**
 * Sorts `node2` before `node10`: digits by value, other characters by code point. For valid names this matches a
 * numeric Intl.Collator, which takes longer to construct than a list takes to sort.
 */
export function compareNames(a: string, b: string): number {
  let start = 0;
  while (start < a.length && a[start] === b[start]) start += 1;
  while (/\d/.test(a[start - 1] ?? '')) start -= 1;
  const [left = '', right = ''] = [a, b].map((name) => /^\d*/.exec(name.slice(start))?.[0]);
  if (left === '' || right === '') return byCode(a, b);
  const [x = '', y = ''] = [left, right].map((digits) => digits.replace(/^0+/, ''));
  return (
    x.length - y.length ||
    byCode(x, y) ||
    compareNames(a.slice(start + left.length), b.slice(start + right.length)) ||
    byCode(a, b)
  );
}

function byCode(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
