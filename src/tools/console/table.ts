// Builds a table whose rows become labelled blocks on narrow screens.

import { h, type Child } from './dom.ts';

/** A column without a name holds the actions of each row. */
export function stackedTable(
  columns: readonly string[],
  rows: readonly (readonly Child[])[],
  kind = '',
): HTMLElement {
  const head = h('tr', {}, ...columns.map((name) => h('th', { scope: 'col' }, name)));
  const cellOf = (cell: Child, index: number): HTMLElement =>
    h('td', { 'data-label': columns[index], class: columns[index] === '' ? 'end' : undefined }, cell);
  const body = rows.map((cells) => h('tr', {}, cells.map(cellOf)));
  return h('table', { class: `stacked ${kind}` }, h('thead', {}, head), h('tbody', {}, body));
}
