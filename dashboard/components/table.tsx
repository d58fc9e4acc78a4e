/** A table that sorts by a column and renders one page of its rows. */
import type { ComponentChildren, VNode } from 'preact';
import { useContext, useMemo } from 'preact/hooks';

import { number } from '../format.ts';
import { useViewState } from '../view-state.ts';
import { CardName } from './basics.tsx';

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** Makes the column sortable. Numbers sort from the largest, and texts alphabetically. */
  readonly sort?: (row: Row) => number | string;
  /** `wide` hides the column on a phone, `widest` also in a small window, `figure` aligns it right, and `text` lets it wrap. */
  readonly class?: string;
}

interface TableProps<Row> {
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  readonly keyOf: (row: Row) => string;
  readonly pageSize?: number;
}

const collator = new Intl.Collator('en', { numeric: true });
const compare = (a: number | string, b: number | string): number =>
  typeof a === 'number' ? Number(b) - a : collator.compare(a, String(b));

export function Table<Row>({ rows, columns, keyOf, pageSize = 50 }: TableProps<Row>): VNode {
  const [order, setOrder] = useViewState(`table ${useContext(CardName)}`, { title: '', sign: 1, page: 0 });
  const setPage = (page: number): void => setOrder({ ...order, page });
  const sort = columns.find(({ title }) => title === order.title)?.sort;
  const sorted = useMemo(
    () => (sort === undefined ? rows : rows.toSorted((a, b) => order.sign * compare(sort(a), sort(b)))),
    [rows, sort, order.sign],
  );
  const lastPage = Math.max(0, Math.ceil(rows.length / pageSize) - 1);
  const page = Math.min(order.page, lastPage);
  const shown = sorted.slice(page * pageSize, (page + 1) * pageSize);
  const isAscending = sort !== undefined && rows.some((row) => typeof sort(row) === 'string') === order.sign > 0;
  const sortBy = (title: string): void => setOrder({ title, sign: title === order.title ? -order.sign : 1, page: 0 });
  const head = ({ title, sort, class: name }: Column<Row>): VNode => (
    <th class={name} aria-sort={title !== order.title ? undefined : isAscending ? 'ascending' : 'descending'}>
      {sort === undefined ? (
        title
      ) : (
        <button type="button" onClick={() => sortBy(title)}>
          {title}
        </button>
      )}
    </th>
  );
  return (
    <>
      <div class="table">
        <table>
          <thead>
            <tr>{columns.map(head)}</tr>
          </thead>
          <tbody>
            {shown.map((row) => (
              <tr key={keyOf(row)}>
                {columns.map((column) => (
                  <td key={column.title} class={column.class}>
                    {column.cell(row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {lastPage > 0 && (
        <footer class="pager">
          {number(page * pageSize + 1)}–{number(page * pageSize + shown.length)} of {number(rows.length)}
          <button type="button" disabled={page === 0} onClick={() => setPage(page - 1)}>
            Previous
          </button>
          <button type="button" disabled={page === lastPage} onClick={() => setPage(page + 1)}>
            Next
          </button>
        </footer>
      )}
    </>
  );
}
