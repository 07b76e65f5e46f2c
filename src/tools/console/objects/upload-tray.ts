// The bar at the bottom of the page, which shows the progress of uploads and stops or resumes them.
//
// The bar is part of the page's layout, so every element of the page can be scrolled clear of it. Its list
// closes when the last upload is complete, and the bar disappears soon afterwards. Rows are updated in place,
// because a click on a button is lost if the button is replaced between press and release.

import { attempt } from '../dialog.ts';
import { arrange, button, h, update } from '../dom.ts';
import { bytesText, countText, nameText } from '../format.ts';
import type { Session } from '../session.ts';
import type { NamedFile } from './dropped.ts';
import { Overwrites } from './overwrites.ts';
import { Upload } from './uploads.ts';

const AT_ONCE = 2;
const DRAW_EVERY_MS = 200;
const ROWS_MAX = 50;
const COMPLETE_SHOWN_MS = 15_000;

interface Row {
  readonly element: HTMLElement;
  readonly draw: () => void;
}

const isDone = ({ state }: Upload): boolean => state.kind === 'done' || state.kind === 'skipped';
const isActive = ({ state }: Upload): boolean => state.kind === 'running' || state.kind === 'waiting';

export class UploadTray {
  readonly element: HTMLElement;
  /** Called when a file has arrived in a bucket. */
  onArrival: (bucket: string) => void = () => undefined;
  readonly #session: Session;
  readonly #title = h('h2', { 'aria-live': 'polite' });
  readonly #list = h('ul');
  readonly #toggle = button('Hide', () => this.#showList(this.#list.hidden !== false), { class: 'quiet' });
  #rows: ReadonlyMap<Upload, Row> = new Map();
  #uploads: readonly Upload[] = [];
  #isDue = false;
  #dismissal: ReturnType<typeof setTimeout> | undefined;

  constructor(session: Session) {
    this.#session = session;
    const clear = button('Clear', () => this.#remove(isDone), { class: 'quiet' });
    const head = h('header', {}, this.#title, this.#toggle, clear);
    this.element = h('aside', { class: 'tray', hidden: true, 'aria-label': 'Uploads' }, head, this.#list);
    addEventListener('beforeunload', this.#warn);
  }

  add(bucket: string, prefix: string, files: readonly NamedFile[]): void {
    const batch = {
      overwrites: new Overwrites(this.#session, files.length),
      onChange: () => this.#drawSoon(),
    };
    const added = files.map(({ path, file }) => {
      return new Upload(this.#session, { bucket, key: prefix + path }, file, batch);
    });
    this.#uploads = [...this.#uploads, ...added];
    this.#showList(true);
    this.#next();
    this.#draw();
  }

  /** The bar stays while an upload is running, stopped or failed. */
  dismissIfComplete(): void {
    if (this.#uploads.every(isDone)) this.#remove(isDone);
  }

  close(): void {
    clearTimeout(this.#dismissal);
    removeEventListener('beforeunload', this.#warn);
    const uploads = this.#uploads;
    // Waiting uploads would start when the running ones have stopped.
    this.#uploads = [];
    for (const upload of uploads) upload.stop();
    this.element.remove();
  }

  readonly #warn = (event: BeforeUnloadEvent): void => {
    if (this.#uploads.some(isActive)) event.preventDefault();
  };

  #showList(isShown: boolean): void {
    this.#list.hidden = !isShown;
    this.#toggle.textContent = isShown ? 'Hide' : 'Show';
    this.#toggle.setAttribute('aria-expanded', String(isShown));
  }

  #next(): void {
    const running = this.#uploads.filter(({ state }) => state.kind === 'running').length;
    const waiting = this.#uploads.filter(({ state }) => state.kind === 'waiting');
    for (const upload of waiting.slice(0, Math.max(0, AT_ONCE - running))) this.#run(upload);
  }

  #run(upload: Upload): void {
    void upload.run().then(() => {
      if (isDone(upload)) this.onArrival(upload.place.bucket);
      if (this.#uploads.every(isDone)) this.#finish();
      this.#next();
    });
  }

  #finish(): void {
    this.#showList(false);
    clearTimeout(this.#dismissal);
    this.#dismissal = setTimeout(() => {
      // A user who has opened the list again is reading it.
      if (this.#list.hidden !== false) this.dismissIfComplete();
    }, COMPLETE_SHOWN_MS);
  }

  #remove(isRemoved: (upload: Upload) => boolean): void {
    this.#uploads = this.#uploads.filter((upload) => !isRemoved(upload));
    this.#draw();
  }

  #drawSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    setTimeout(() => {
      this.#isDue = false;
      this.#draw();
    }, DRAW_EVERY_MS);
  }

  #draw(): void {
    const uploads = this.#uploads;
    this.element.hidden = uploads.length === 0;
    const title = titleOf(uploads);
    update(this.#title, title);
    const shown = [...uploads.filter((upload) => !isDone(upload)), ...uploads.filter(isDone).reverse()];
    const rows = new Map(shown.slice(0, ROWS_MAX).map((one) => [one, this.#rows.get(one) ?? this.#row(one)]));
    for (const [upload, row] of rows) {
      // A finished row moves down. Taking it out first leaves the other rows in place.
      if (isDone(upload) && row.element.className !== upload.state.kind) row.element.remove();
      row.draw();
    }
    arrange(
      this.#list,
      [...rows.values()].map(({ element }) => element),
    );
    this.#rows = rows;
  }

  #row(upload: Upload): Row {
    const { file, place } = upload;
    const bar = h('progress', { max: String(Math.max(1, file.size)), 'aria-label': place.key });
    const progress = h('span', { class: 'muted' });
    const stop = button('Stop', () => upload.stop(), { class: 'link' });
    const resume = button('Resume', () => this.#resume(upload), { class: 'link' });
    const discard = (): void => {
      this.#remove((other) => other === upload);
      attempt(() => upload.discard());
    };
    const remove = button('Remove', discard, { class: 'link' });
    const name = h('span', { class: 'name', title: `${place.bucket}/${place.key}` }, nameText(place.key));
    const element = h('li', {}, name, bar, progress, stop, resume, remove);
    const draw = (): void => {
      const { kind } = upload.state;
      element.className = kind;
      bar.value = upload.sentBytes;
      bar.hidden = isDone(upload);
      progress.textContent = progressText(upload);
      stop.hidden = kind !== 'running';
      resume.hidden = kind !== 'stopped' && kind !== 'failed';
      remove.hidden = kind === 'running' || isDone(upload);
    };
    return { element, draw };
  }

  /** Draws at once, so that a double click cannot start the upload twice. */
  #resume(upload: Upload): void {
    this.#run(upload);
    this.#draw();
  }
}

function titleOf(uploads: readonly Upload[]): string {
  const count = (kind: Upload['state']['kind']): number =>
    uploads.filter(({ state }) => state.kind === kind).length;
  if (count('done') === uploads.length) return 'All uploads are complete';
  const others = (['skipped', 'failed'] as const).filter((kind) => count(kind) > 0);
  return [
    `${count('done').toLocaleString()} of ${countText(uploads.length, 'upload')} complete`,
    ...others.map((kind) => `${count(kind).toLocaleString()} ${kind}`),
  ].join(', ');
}

function progressText({ state, file, sentBytes }: Upload): string {
  if (state.kind === 'done') return `${bytesText(file.size)}, complete`;
  if (state.kind === 'waiting') return 'waiting';
  if (state.kind === 'skipped') return 'skipped, because the object exists';
  const far = `${bytesText(sentBytes)} of ${bytesText(file.size)}`;
  if (state.kind === 'failed') return `failed: ${state.reason}`;
  return state.kind === 'stopped' ? `stopped at ${far}` : far;
}
