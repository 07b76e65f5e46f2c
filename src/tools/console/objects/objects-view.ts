// The object browser of a bucket. It lists, filters and sorts folders and objects, deletes or downloads the
// selected ones, and accepts dropped files for upload. The bucket of a snapshot is shown read-only.

import { addressOf, type App } from '../app.ts';
import { ask, attempt, note } from '../dialog.ts';
import { button, h, type Child } from '../dom.ts';
import { chosenFiles, droppedFiles, type NamedFile } from './dropped.ts';
import { countText, nameText } from '../format.ts';
import { openObject } from './object-dialog.ts';
import { deleteObjects, listObjects, listVersions, snapshotNumberOf, type Entry, type Page } from '../s3.ts';
import { publicBadge } from '../public-access.ts';
import { describeFailure } from '../session.ts';
import { DOWNLOADS_MAX, startDownloads } from './downloads.ts';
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
  readonly #more = button('Show more', () => this.#load());
  readonly #deleteChosen = button('Delete', () => attempt(() => this.#delete()), {
    class: 'harmful',
    hidden: true,
  });
  readonly #downloadChosen = button('Download', () => attempt(() => this.#download()), { hidden: true });
  readonly #deleted = h('input', { type: 'checkbox', change: () => this.reload() });
  readonly #search: HTMLInputElement;
  readonly #card: HTMLElement;
  readonly #table: ObjectTable;
  #next: Page['next'];
  #pages = 0;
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
      input: () => this.reload(),
    });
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

  /** Reloads from the first page. Selected entries that still exist stay selected. */
  reload(): void {
    this.#next = undefined;
    this.#pages = 0;
    this.#turn += 1;
    this.#load();
  }

  /** A user who has loaded later pages keeps them. */
  #reloadSoon(): void {
    if (this.#isArriving || this.#pages > 1) return;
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
    const settings = h('a', { href: addressOf('settings', this.#bucket), class: 'button' }, 'Settings');
    const snapshots = h('a', { href: addressOf('snapshots', this.#bucket), class: 'button' }, 'Snapshots');
    const crumbs = this.#crumbs(
      h('a', { href: '#buckets' }, 'Buckets'),
      publicBadge(this.#app.session, this.#bucket),
    );
    return [
      h('div', { class: 'row' }, crumbs, snapshots, settings),
      h(
        'div',
        { class: 'row tools' },
        this.#search,
        h('label', { class: 'check' }, this.#deleted, 'Show deleted'),
        this.#downloadChosen,
        this.#deleteChosen,
        button('New folder', () => openNewFolder(this.#app.session, folder, () => this.reload())),
        button('Upload', () => pick.click(), { class: 'primary' }),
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

  #load(): void {
    const turn = this.#turn;
    const isFirst = this.#next === undefined;
    const listing = {
      bucket: this.#bucket,
      prefix: this.#prefix + this.#search.value,
      delimiter: '/' as const,
      next: this.#next,
    };
    this.#more.hidden = true;
    this.#state.textContent = 'Loading …';
    const list = this.#deleted.checked ? listVersions : listObjects;
    list(this.#app.session, listing).then(
      (page) => {
        if (turn !== this.#turn || !this.element.isConnected) return;
        this.#add(page);
      },
      (error: unknown) => {
        if (turn !== this.#turn) return;
        if (isFirst) this.#table.replace([], []);
        this.#card.classList.toggle('vacant', isFirst);
        this.#state.textContent = describeFailure(error);
      },
    );
  }

  #add({ folders, entries, next }: Page): void {
    // An object with the name of the folder marks an empty folder.
    const objects = entries.filter(({ isLatest, key }) => isLatest && key !== this.#prefix);
    if (this.#pages === 0) this.#table.replace(folders, objects);
    else this.#table.append(folders, objects);
    this.#pages += 1;
    this.#next = next;
    // A page may hold nothing but older versions.
    if (this.#table.count === 0 && next !== undefined) this.#load();
    else this.#drawSummary();
  }

  #drawSummary(): void {
    const isComplete = this.#next === undefined;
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
    const { length } = this.#table.selected;
    this.#downloadChosen.hidden = length === 0;
    this.#downloadChosen.textContent = `Download ${length.toLocaleString()}`;
    this.#deleteChosen.disabled = false;
    this.#deleteChosen.hidden = length === 0;
    this.#deleteChosen.textContent = `Delete ${length.toLocaleString()}`;
  }

  async #delete(): Promise<void> {
    const showProgress = (progress: string): void => {
      this.#deleteChosen.disabled = true;
      this.#deleteChosen.textContent = progress;
    };
    showProgress('Counting …');
    const toDelete = (await this.#chosenKeys().finally(() => this.#mark())).map((key) => ({ key }));
    const count = countText(toDelete.length, 'object');
    const text = `${count} will be permanently deleted, unless versioning is enabled.`;
    if (!(await ask({ title: 'Delete?', text, action: 'Delete', isHarmful: true }))) return;
    try {
      const problems = await deleteObjects(this.#app.session, this.#bucket, toDelete, (done) =>
        showProgress(`Deleted ${done.toLocaleString()} of ${toDelete.length.toLocaleString()} …`),
      );
      if (problems.length === 0) note(`${count} deleted.`);
      else note(`${countText(problems.length, 'object')} stayed. ${problems[0] ?? ''}`, 'bad');
    } finally {
      this.reload();
    }
  }

  async #download(): Promise<void> {
    const isFile = (key: string): boolean => !key.endsWith('/');
    const keys = (await this.#chosenKeys((found) => found.filter(isFile).length > DOWNLOADS_MAX)).filter(
      isFile,
    );
    if (keys.length === 0) throw new Error('The selected folders are empty.');
    if (keys.length > DOWNLOADS_MAX)
      throw new Error(
        `The console downloads at most ${DOWNLOADS_MAX} objects at once. Use an S3 client for more.`,
      );
    note(`Downloading ${countText(keys.length, 'object')}. The browser may ask you to allow several files.`);
    await startDownloads(this.#app.session, this.#bucket, keys);
  }

  /** The selected objects and everything in the selected folders. Listing ends early once it `isEnough`. */
  async #chosenKeys(isEnough = (_found: readonly string[]): boolean => false): Promise<readonly string[]> {
    const chosen = this.#table.selected;
    const found = chosen.filter((key) => !key.endsWith('/'));
    for (const prefix of chosen.filter((key) => key.endsWith('/'))) {
      let next: Page['next'] = {};
      while (next !== undefined && !isEnough(found)) {
        const page: Page = await listObjects(this.#app.session, { bucket: this.#bucket, prefix, next });
        found.push(...page.entries.map(({ key }) => key));
        next = page.next;
      }
    }
    return found;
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
