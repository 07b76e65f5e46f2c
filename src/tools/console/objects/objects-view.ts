// The object browser of a bucket. It lists, filters and sorts folders and objects, deletes or downloads the
// selected ones, and accepts dropped files for upload. The bucket of a snapshot is shown read-only.

import { addressOf, type App } from '../app.ts';
import { actionButton, attempt } from '../dialog.ts';
import { button, h, type Child } from '../dom.ts';
import { chosenFiles, droppedFiles, type NamedFile } from './dropped.ts';
import { countText, nameText } from '../format.ts';
import { openObject } from './object-dialog.ts';
import { listObjects, listVersions, snapshotNumberOf, type Entry, type Page } from '../s3.ts';
import { publicBadge } from '../public-access.ts';
import { Rights } from '../rights.ts';
import { describeFailure } from '../session.ts';
import { deleteAllVersions, deleteSelected } from './deletions.ts';
import { downloadSelected } from './downloads.ts';
import { openNewFolder } from './name-dialogs.ts';
import { ObjectTable } from './object-table.ts';

/** Files that arrive one after another are shown together. */
const ARRIVALS_EVERY_MS = 500;

export class ObjectsView {
  readonly element: HTMLElement;
  readonly #app: App;
  readonly #bucket: string;
  readonly #prefix: string;
  /** The number of the snapshot, if the bucket is read-only. */
  readonly #snapshot: string | undefined;
  readonly #state = h('p', { class: 'muted', role: 'status' });
  readonly #more = button('Show more', () => this.#load(this.#pages, this.#pages.length + 1));
  readonly #deleteChosen = actionButton('Delete', () => this.#delete(), { class: 'harmful', hidden: true });
  readonly #deleteVersions = actionButton('Delete all versions', () => this.#deleteAllVersions(), {
    class: 'harmful',
    hidden: true,
  });
  readonly #downloadChosen = actionButton('Download', () => this.#download(), { hidden: true });
  readonly #deleted = h('input', { type: 'checkbox', change: () => this.#showDeleted() });
  readonly #search: HTMLInputElement;
  readonly #card: HTMLElement;
  readonly #table: ObjectTable;
  #pages: readonly Page[] = [];
  #isArriving = false;
  /** Numbers the requests, so that replies to earlier ones are ignored. */
  #turn = 0;

  constructor(app: App, bucket: string, prefix: string) {
    this.#app = app;
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#snapshot = snapshotNumberOf(bucket);
    this.#search = h('input', {
      type: 'search',
      placeholder: 'Filter by prefix …',
      'aria-label': 'Filter by prefix',
      input: () => this.#load([], 1),
    });
    this.#deleted.checked = app.browsing.showsDeleted && this.#snapshot === undefined;
    const onOpen = (entry: Entry): void => openObject(app, bucket, entry, () => this.reload());
    this.#table = new ObjectTable({ bucket, prefix, onOpen, onSelect: () => this.#mark() });
    this.#card = h('div', { class: 'card' }, this.#table.element, this.#state, this.#more);
    const head = this.#snapshot === undefined ? this.#head() : this.#readOnlyHead(this.#snapshot);
    this.element = h('section', { class: 'objects' }, head, this.#card);
    if (this.#snapshot === undefined) this.#acceptDrops();
    app.uploads.onArrival = (arrived) => {
      if (arrived === bucket) this.#reloadSoon();
    };
    this.reload();
  }

  /** Reloads the pages that are shown. Selected entries that still exist stay selected. */
  reload(): void {
    this.#load([], Math.max(1, this.#pages.length));
  }

  #showDeleted(): void {
    this.#app.browsing.showsDeleted = this.#deleted.checked;
    this.#load([], 1);
  }

  #reloadSoon(): void {
    if (this.#isArriving) return;
    this.#isArriving = true;
    setTimeout(() => {
      this.#isArriving = false;
      if (this.element.isConnected) this.reload();
    }, ARRIVALS_EVERY_MS);
  }

  #head(): Child {
    const pick = h('input', { type: 'file', multiple: true, hidden: true });
    pick.addEventListener('change', () => {
      this.#upload(chosenFiles(pick));
      pick.value = '';
    });
    const folder = { bucket: this.#bucket, key: this.#prefix };
    const rights = new Rights(this.#app.session, { bucket: this.#bucket, prefix: this.#prefix });
    const settings = h('a', { href: addressOf('settings', this.#bucket), class: 'button' }, 'Settings');
    const snapshots = h('a', { href: addressOf('snapshots', this.#bucket), class: 'button' }, 'Snapshots');
    const showDeleted = h('label', { class: 'check' }, this.#deleted, 'Show deleted');
    const crumbs = this.#crumbs(
      h('a', { href: '#buckets' }, 'Buckets'),
      publicBadge(this.#app.session, this.#bucket),
    );
    return [
      h(
        'div',
        { class: 'row' },
        crumbs,
        this.#app.cluster === undefined ? rights.offer(snapshots, 's3:ListSnapshots') : snapshots,
        settings,
      ),
      h(
        'div',
        { class: 'row tools' },
        this.#search,
        this.#deleted.checked ? showDeleted : rights.offer(showDeleted, 's3:ListBucketVersions'),
        this.#downloadChosen,
        rights.offer(this.#deleteChosen, 's3:DeleteObject'),
        rights.offer(this.#deleteVersions, 's3:DeleteObjectVersion'),
        rights.offer(
          button('New folder', () => openNewFolder(this.#app.session, folder, () => this.reload())),
          's3:PutObject',
        ),
        rights.offer(
          button('Upload', () => pick.click(), { class: 'primary' }),
          's3:PutObject',
        ),
        pick,
      ),
    ];
  }

  #readOnlyHead(snapshot: string): Child {
    const parent = h('a', { href: addressOf('snapshot', snapshot) }, `Snapshot ${snapshot}`);
    const badge = h('span', { class: 'exposure' }, h('span', { class: 'state good' }, 'Read-only'));
    return [
      this.#crumbs(parent, badge),
      h('div', { class: 'row tools' }, this.#search, this.#downloadChosen),
    ];
  }

  #crumbs(parent: Child, badge: Child): HTMLElement {
    const folders = this.#prefix.split('/').slice(0, -1);
    const links = folders.map((folder, index) => {
      const prefix = `${folders.slice(0, index + 1).join('/')}/`;
      return [
        ' / ',
        h(
          'a',
          { href: addressOf('bucket', this.#bucket, prefix) },
          folder === '' ? '(nameless)' : nameText(folder),
        ),
      ];
    });
    const root = h('a', { href: addressOf('bucket', this.#bucket, '') }, this.#bucket);
    return h('h1', { class: 'crumbs' }, parent, ' / ', root, links, badge);
  }

  /** Continues after the `known` pages until there are `wanted` ones. */
  #load(known: readonly Page[], wanted: number): void {
    const turn = (this.#turn += 1);
    this.#more.hidden = true;
    this.#state.textContent = 'Loading …';
    this.#fetch(known, wanted, turn).then(
      (pages) => {
        if (turn === this.#turn) this.#show(pages);
      },
      (error: unknown) => {
        if (turn !== this.#turn) return;
        this.#show(known);
        this.#state.textContent = describeFailure(error);
      },
    );
  }

  async #fetch(known: readonly Page[], wanted: number, turn: number): Promise<readonly Page[]> {
    const listing = {
      bucket: this.#bucket,
      prefix: this.#prefix + this.#search.value,
      delimiter: '/' as const,
    };
    const list = this.#deleted.checked ? listVersions : listObjects;
    const pages = [...known];
    for (;;) {
      const page = await list(this.#app.session, { ...listing, next: pages.at(-1)?.next });
      // An object with the name of the folder marks an empty folder.
      const entries = page.entries.filter(({ isLatest, key }) => isLatest && key !== this.#prefix);
      pages.push({ ...page, entries });
      // A page may hold nothing but older versions.
      const isEnough = pages.length >= wanted && entries.length + page.folders.length > 0;
      if (isEnough || page.next === undefined || turn !== this.#turn || !this.element.isConnected)
        return pages;
    }
  }

  #show(pages: readonly Page[]): void {
    this.#pages = pages;
    this.#table.replace(
      pages.flatMap(({ folders }) => folders),
      pages.flatMap(({ entries }) => entries),
    );
    const isComplete = pages.at(-1)?.next === undefined;
    this.#more.hidden = isComplete;
    this.#card.classList.toggle('vacant', this.#table.count === 0);
    const empty =
      this.#snapshot === undefined
        ? 'Nothing here yet. Drop files to upload them.'
        : 'The snapshot has nothing here.';
    const nothing = this.#search.value === '' ? empty : 'No object has this prefix.';
    const count = countText(this.#table.count, 'entry', 'entries');
    const summary = isComplete ? count : `The first ${count} by name. Sorting applies only to these.`;
    this.#state.textContent = this.#table.count === 0 ? nothing : summary;
  }

  /** Updates the action buttons to match the selection. */
  #mark(): void {
    const { length } = this.#table.selectedPresent;
    this.#downloadChosen.hidden = this.#deleteChosen.hidden = length === 0;
    this.#downloadChosen.textContent = `Download ${length.toLocaleString()}`;
    this.#deleteChosen.textContent = `Delete ${length.toLocaleString()}`;
    this.#deleteVersions.hidden = !this.#deleted.checked || this.#table.selected.length === 0;
    this.#deleteVersions.textContent = 'Delete all versions';
  }

  async #delete(): Promise<void> {
    const selection = { bucket: this.#bucket, names: this.#table.selectedPresent };
    await deleteSelected(
      this.#app.session,
      selection,
      (text) => (this.#deleteChosen.textContent = text),
    ).finally(() => this.reload());
  }

  #deleteAllVersions(): Promise<void> {
    const selection = { bucket: this.#bucket, names: this.#table.selected };
    return deleteAllVersions(
      this.#app.session,
      selection,
      (text) => (this.#deleteVersions.textContent = text),
    ).finally(() => this.reload());
  }

  #download(): Promise<void> {
    const folder = { bucket: this.#bucket, key: this.#prefix };
    return downloadSelected(
      this.#app.session,
      folder,
      this.#table.selectedPresent,
      (text) => (this.#downloadChosen.textContent = text),
    ).finally(() => this.#mark());
  }

  #upload(files: readonly NamedFile[]): void {
    if (files.length > 0) this.#app.uploads.add(this.#bucket, this.#prefix, files);
  }

  #acceptDrops(): void {
    const { element } = this;
    element.addEventListener('dragover', (event) => {
      event.preventDefault();
      element.classList.add('target');
    });
    element.addEventListener('dragleave', () => element.classList.remove('target'));
    element.addEventListener('drop', (event) => {
      event.preventDefault();
      element.classList.remove('target');
      attempt(() => droppedFiles(event.dataTransfer).then((files) => this.#upload(files)));
    });
  }
}
