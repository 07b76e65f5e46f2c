// The table of the object browser, with its order and its selection.
//
// A key keeps its row when the listing is loaded again, as it is after every upload. Replacing the row would
// lose the keyboard focus, and a click between press and release.

import { addressOf } from '../app.ts';
import { arrange, button, h, update } from '../dom.ts';
import { bytesText, nameText, timeText } from '../format.ts';
import type { Entry } from '../s3.ts';
import { LISTING_ORDER, nextOrder, sortedEntries, sortedFolders, type Column } from './sorting.ts';

const COLUMNS: readonly Column[] = ['Name', 'Size', 'Changed'];

export interface TableOptions {
  readonly bucket: string;
  readonly prefix: string;
  readonly onOpen: (entry: Entry) => void;
  readonly onSelect: () => void;
}

interface Row {
  readonly element: HTMLElement;
  readonly box: HTMLInputElement;
  readonly size: HTMLElement;
  readonly changed: HTMLElement;
  /** Undefined for a folder. */
  entry: Entry | undefined;
}

export class ObjectTable {
  readonly element: HTMLElement;
  readonly #options: TableOptions;
  readonly #body = h('tbody');
  readonly #all = h('input', {
    type: 'checkbox',
    'aria-label': 'Select all shown',
    change: () => this.#selectAll(),
  });
  readonly #headings = COLUMNS.map((column) =>
    h(
      'th',
      { scope: 'col' },
      button(column, () => this.#sortBy(column), { class: 'link' }),
    ),
  );
  /** These two are in the order of the listing. */
  #folders: readonly string[] = [];
  #entries: readonly Entry[] = [];
  #rows: ReadonlyMap<string, Row> = new Map();
  #order = LISTING_ORDER;

  constructor(options: TableOptions) {
    this.#options = options;
    const head = h('tr', {}, h('th', { class: 'choose' }, this.#all), this.#headings);
    this.element = h('table', { class: 'files' }, h('thead', {}, head), this.#body);
  }

  get count(): number {
    return this.#rows.size;
  }

  /** The keys of the selected objects and folders. */
  get selected(): readonly string[] {
    return [...this.#rows].filter(([, { box }]) => box.checked).map(([key]) => key);
  }

  /** The same without the deleted objects. */
  get selectedPresent(): readonly string[] {
    return this.selected.filter((key) => this.#rows.get(key)?.entry?.isDeletion !== true);
  }

  replace(folders: readonly string[], entries: readonly Entry[]): void {
    this.#folders = folders;
    this.#entries = entries;
    this.#draw();
  }

  #sortBy(column: Column): void {
    this.#order = nextOrder(this.#order, column);
    this.#draw();
  }

  #draw(): void {
    const direction = this.#order.isDescending ? 'descending' : 'ascending';
    for (const [index, heading] of this.#headings.entries())
      heading.setAttribute('aria-sort', COLUMNS[index] === this.#order.column ? direction : 'none');
    const rows = new Map<string, Row>();
    for (const folder of sortedFolders(this.#folders, this.#order))
      rows.set(folder, this.#rows.get(folder) ?? this.#newRow(folder, undefined));
    for (const entry of sortedEntries(this.#entries, this.#order))
      rows.set(entry.key, withEntry(this.#rows.get(entry.key) ?? this.#newRow(entry.key, entry), entry));
    this.#rows = rows;
    arrange(
      this.#body,
      [...rows.values()].map(({ element }) => element),
    );
    this.#showSelection();
  }

  #newRow(key: string, entry: Entry | undefined): Row {
    const { bucket, prefix, onOpen } = this.#options;
    const text = nameText(key.slice(prefix.length));
    const name =
      entry === undefined
        ? h('a', { href: addressOf('bucket', bucket, key) }, text)
        : button(text, () => onOpen(row.entry ?? entry), { class: 'link' });
    const box = h('input', {
      type: 'checkbox',
      'aria-label': `Choose ${key}`,
      change: () => this.#showSelection(),
    });
    const [size, changed] = [h('td', { class: 'number' }), h('td', { class: 'muted' })];
    const element = h(
      'tr',
      { class: 'folder' },
      h('td', { class: 'choose' }, box),
      h('td', {}, name),
      size,
      changed,
    );
    const row: Row = { element, box, size, changed, entry };
    return row;
  }

  get #boxes(): readonly HTMLInputElement[] {
    return [...this.#rows.values()].map(({ box }) => box);
  }

  #selectAll(): void {
    for (const box of this.#boxes) box.checked = this.#all.checked;
    this.#showSelection();
  }

  #showSelection(): void {
    const { length } = this.selected;
    this.#all.checked = length > 0 && length === this.#boxes.length;
    this.#all.indeterminate = length > 0 && !this.#all.checked;
    this.#options.onSelect();
  }
}

function withEntry(row: Row, entry: Entry): Row {
  const { isDeletion, bytes, modified } = entry;
  row.entry = entry;
  row.element.className = isDeletion ? 'deleted' : '';
  update(row.size, isDeletion ? 'deleted' : bytesText(bytes));
  update(row.changed, timeText(modified));
  return row;
}
