// The tray at the bottom of the page, which shows the progress of uploads and stops or resumes them.

import { attempt } from '../dialog.ts';
import { button, fill, h, type Child } from '../dom.ts';
import type { NamedFile } from './dropped.ts';
import { bytesText, nameText } from '../format.ts';
import type { Session } from '../session.ts';
import { Upload } from './uploads.ts';

const AT_ONCE = 2;
const DRAW_EVERY_MS = 200;
/** Of thousands the first that have not arrived are enough to see. */
const ROWS_MAX = 50;

export class UploadTray {
  readonly element = h('aside', { class: 'tray', hidden: true, 'aria-label': 'Uploads' });
  /** Called when a file has arrived in a bucket. */
  onArrival: (bucket: string) => void = () => undefined;
  readonly #session: Session;
  #uploads: readonly Upload[] = [];
  #isDue = false;

  constructor(session: Session) {
    this.#session = session;
    addEventListener('beforeunload', this.#warn);
  }

  add(bucket: string, prefix: string, files: readonly NamedFile[]): void {
    const changed = (): void => this.#drawSoon();
    const added = files.map(({ path, file }) => {
      return new Upload(this.#session, { bucket, key: prefix + path }, file, changed);
    });
    this.#uploads = [...this.#uploads, ...added];
    this.#next();
  }

  close(): void {
    removeEventListener('beforeunload', this.#warn);
    for (const upload of this.#uploads) upload.stop();
    this.element.remove();
  }

  readonly #warn = (event: BeforeUnloadEvent): void => {
    if (this.#uploads.some(({ state }) => state.kind === 'running' || state.kind === 'waiting'))
      event.preventDefault();
  };

  #next(): void {
    const running = this.#uploads.filter(({ state }) => state.kind === 'running').length;
    const waiting = this.#uploads.filter(({ state }) => state.kind === 'waiting');
    for (const upload of waiting.slice(0, Math.max(0, AT_ONCE - running))) this.#run(upload);
    this.#drawSoon();
  }

  #run(upload: Upload): void {
    void upload.run().then(() => {
      if (upload.state.kind === 'done') this.onArrival(upload.place.bucket);
      this.#next();
    });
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
    this.element.hidden = this.#uploads.length === 0;
    const left = this.#uploads.filter(({ state }) => state.kind !== 'done').length;
    const clear = (): void => {
      this.#uploads = this.#uploads.filter(({ state }) => state.kind !== 'done');
      this.#draw();
    };
    const title = left === 0 ? 'All uploads are complete' : `${left} of ${this.#uploads.length} in progress`;
    const head = h('header', {}, h('h2', {}, title), button('Clear', clear, { class: 'quiet' }));
    fill(this.element, head, h('ul', {}, ...this.#shown.map((upload) => this.#row(upload))));
  }

  get #shown(): readonly Upload[] {
    const isDone = ({ state }: Upload): boolean => state.kind === 'done';
    const left = this.#uploads.filter((upload) => !isDone(upload));
    return [...left, ...this.#uploads.filter(isDone).reverse()].slice(0, ROWS_MAX);
  }

  #row(upload: Upload): HTMLElement {
    const { file, place, state, sentBytes } = upload;
    const bar = h('progress', {
      max: String(Math.max(1, file.size)),
      value: String(sentBytes),
      'aria-label': place.key,
    });
    const done = state.kind === 'done';
    return h(
      'li',
      { class: state.kind },
      h('span', { class: 'name', title: `${place.bucket}/${place.key}` }, nameText(place.key)),
      done ? undefined : bar,
      h('span', { class: 'muted' }, wordsFor(upload)),
      ...this.#buttons(upload),
    );
  }

  #buttons(upload: Upload): readonly Child[] {
    const { kind } = upload.state;
    const discard = (): void => {
      this.#uploads = this.#uploads.filter((other) => other !== upload);
      this.#draw();
      attempt(() => upload.discard());
    };
    if (kind === 'done') return [];
    if (kind === 'running') return [button('Stop', () => upload.stop())];
    const goOn = kind === 'waiting' ? undefined : button('Resume', () => this.#run(upload));
    return [goOn, button('Remove', discard, { class: 'quiet' })];
  }
}

function wordsFor({ state, file, sentBytes }: Upload): string {
  if (state.kind === 'done') return `${bytesText(file.size)}, arrived`;
  if (state.kind === 'waiting') return 'waits';
  const far = `${bytesText(sentBytes)} of ${bytesText(file.size)}`;
  if (state.kind === 'failed') return `failed: ${state.reason}`;
  return state.kind === 'stopped' ? `stopped at ${far}` : far;
}
