// The table that all lists use. It supports sorting and selection, and draws only the visible rows of a long list.
import { type CSSProperties, type ReactNode, useEffect, useRef } from "react";
import { Icon } from "./icon.js";
import { useVisibleRows } from "./visible-rows.js";

export interface Column<Row> {
  title: string;
  /** Returns the content of the column's cell in a row. */
  cell(row: Row): ReactNode;
  /** Content for the header, instead of the title. */
  head?: ReactNode;
  /** Aligns the column to the right. */
  number?: boolean;
  /** Hides the column in windows that are narrower than 1366 pixels. */
  low?: boolean;
  /**
   * The column's position on a phone, where a row has two lines. 1 and 2 are on the left, 3 and 4 are on the right, and
   * columns without a position are hidden. 5 is a third line, across the whole row.
   */
  phone?: 1 | 2 | 3 | 4 | 5;
  /**
   * Shows a long text in several lines, because its end matters. Rows then differ in height, so all of them are drawn.
   */
  wraps?: boolean;
  /** Hides the title from everyone except screen readers. */
  quiet?: boolean;
  /** Returns the value to sort by. Without this function, the column cannot be sorted. */
  order?(row: Row): number | string;
  className?: string;
  /** A track of the grid. Only for tables whose columns the user chooses: all of them need one. */
  width?: string;
}

export interface Sorting {
  title: string;
  down: boolean;
}

export interface TableProps<Row> {
  /** A description of the rows, for screen readers. */
  label: string;
  /** The CSS class that sets the widths of the columns in `--cols`. */
  layout: string;
  columns: readonly Column<Row>[];
  rows: readonly Row[];
  idOf(row: Row): string;
  /** Rows above the others, like sums. */
  top?: ReactNode;
  sorting?: Sorting;
  onSort?(sorting: Sorting): void;
  /** Returns a CSS class for a row. */
  rowClass?(row: Row): string;
  /** The selected rows. Without this set, rows cannot be selected. */
  selected?: ReadonlySet<string>;
  /** The total number of rows, of which `rows` are the first, or -1 if it is unknown. */
  total?: number;
  /** The number of rows that are drawn outside the window. The default is enough for fast scrolling. */
  spare?: number;
  /** Is called when the range of drawn rows changes. `end` is exclusive. */
  onDrawn?(first: number, end: number): void;
}

/** A table built on CSS grid. Long tables are virtualized, so only the visible rows are rendered. */
export function DataTable<Row>(props: TableProps<Row>) {
  const { label, layout, columns, rows, idOf, top, rowClass, selected, total, onDrawn } = props;
  const body = useRef<HTMLDivElement>(null);
  const isEven = !columns.some(({ wraps }) => wraps);
  const { first, end, before, after } = useVisibleRows(rows.length, body, props.spare, isEven);
  useEffect(() => onDrawn?.(first, end), [onDrawn, first, end]);
  const isPart = end - first < rows.length || total !== undefined;
  const widths = columns.map(({ width }) => width);
  const style = widths.every(Boolean) ? ({ "--cols": widths.join(" ") } as CSSProperties) : undefined;
  return (
    <div
      className={layout}
      style={style}
      role="table"
      aria-label={label}
      aria-rowcount={isPart ? (total ?? rows.length) : undefined}
    >
      <div role="rowgroup">
        <Head {...props} />
        {top}
      </div>
      <div ref={body} role="rowgroup" style={{ paddingTop: before, paddingBottom: after }}>
        {rows.slice(first, end).map((row, i) => {
          const id = idOf(row);
          const chosen = selected?.has(id);
          return (
            <div
              key={id}
              data-row={id}
              className={`tr ${rowClass?.(row) ?? ""} ${chosen ? "selected" : ""}`}
              role="row"
              aria-rowindex={isPart ? first + i + 2 : undefined}
            >
              {columns.map((column) => (
                <span key={column.title} role="cell" className={cellClass(column)}>
                  {column.cell(row)}
                </span>
              ))}
            </div>
          );
        })}
      </div>
    </div>
  );
}

function Head<Row>({ columns, sorting, onSort }: TableProps<Row>) {
  return (
    <div className="tr th" role="row">
      {columns.map((column) => {
        const { title, head, quiet, order } = column;
        const sorted = sorting?.title === title;
        const arrow = sorted && <Icon name={sorting.down ? "down" : "up"} small />;
        const sort = (): void => onSort?.({ title, down: sorted ? !sorting.down : true });
        return (
          <span
            key={title}
            role="columnheader"
            className={cellClass(column)}
            aria-sort={sorted ? (sorting.down ? "descending" : "ascending") : undefined}
          >
            {head ??
              (quiet ? (
                <span className="hidden">{title}</span>
              ) : order && onSort ? (
                <button type="button" onClick={sort}>
                  {title}
                  {arrow}
                </button>
              ) : (
                title
              ))}
          </span>
        );
      })}
    </div>
  );
}

function cellClass<Row>({ number, low, phone, wraps, className = "" }: Column<Row>): string {
  return [number && "n", low && "lo", phone && `p${phone}`, wraps && "wraps", className].filter(Boolean).join(" ");
}

/**
 * Keeps rows in the order of their last sort, so that live updates never move a row under the pointer. New rows are
 * appended. The rows are sorted again when `key` changes.
 */
export function useStableOrder<Row>(sorted: readonly Row[], idOf: (row: Row) => string, key: string): Row[] {
  const order = useRef({ key: "", ids: [] as string[] });
  if (order.current.key !== key) order.current = { key, ids: sorted.map(idOf) };
  const byId = new Map(sorted.map((row) => [idOf(row), row]));
  const known = order.current.ids.filter((id) => byId.has(id));
  order.current.ids = [...new Set([...known, ...byId.keys()])];
  return order.current.ids.map((id) => byId.get(id)!);
}

/** Sorts by a column. Rows that are equal keep their order. */
export function sortRows<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  sorting: Sorting | undefined,
): Row[] {
  const order = columns.find(({ title }) => title === sorting?.title)?.order;
  if (order === undefined) return [...rows];
  const direction = sorting!.down ? -1 : 1;
  return [...rows].sort((a, b) => {
    const [x, y] = [order(a), order(b)];
    return x === y ? 0 : (x < y ? -1 : 1) * direction;
  });
}
