/** Data is a list of writes, each with a unique number. A deletion is a write too, so a list only grows. */
export const isPrefix = (start, rows) => start.length <= rows.length && start.at(-1) === rows[start.length - 1];
export const isSame = (a, b) => a.at(-1) === b.at(-1);
export const show = (rows) => (rows.length === 0 ? 'no rows' : `${rows.length} rows up to row ${rows.at(-1)}`);

export function sizeKb(data) {
  if (!data) return 4;
  return data.rows.length === 0 || data.isTruncated ? 8 : 4096 + data.rows.length;
}
