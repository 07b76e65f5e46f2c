// Modal dialogs and notifications.

import { button, fill, h, type Child } from './dom.ts';
import { describeFailure } from './session.ts';

export interface Dialog {
  readonly element: HTMLDialogElement;
  readonly close: () => void;
}

/** Opens a native modal dialog, which closes on Escape and traps the keyboard focus. */
export function openDialog(title: string, content: readonly Child[], kind = ''): Dialog {
  const close = (): void => element.close();
  const head = h('header', {}, h('h2', {}, title), button('Close', close, { class: 'quiet' }));
  const element = h('dialog', { class: kind, 'aria-label': title }, head, ...content);
  element.addEventListener('close', () => element.remove());
  element.addEventListener('click', ({ target }) => {
    if (target === element) close();
  });
  document.body.append(element);
  element.showModal();
  return { element, close };
}

export interface Question {
  readonly title: string;
  readonly text: string;
  /** The label of the confirm button. */
  readonly action: string;
  readonly isHarmful?: boolean;
}

/** Whether the user said yes. */
export function ask({ title, text, action, isHarmful = false }: Question): Promise<boolean> {
  return new Promise((resolve) => {
    let answer = false;
    const accept = (): void => {
      answer = true;
      dialog.close();
    };
    const yes = button(action, accept, { class: isHarmful ? 'harmful' : 'primary' });
    const no = button('Cancel', () => dialog.close());
    const buttons = h('footer', {}, no, yes);
    const dialog = openDialog(title, [h('p', {}, text), buttons], 'small');
    dialog.element.addEventListener('close', () => resolve(answer));
    // Holding Enter on the previous button must not confirm a deletion.
    (isHarmful ? no : yes).focus();
  });
}

/** A dialog with a form. `work` returns what to do once it is closed, or undefined to keep it open. */
export function openForm(
  title: string,
  action: string,
  fields: Child,
  work: () => Promise<(() => void) | undefined>,
): void {
  const problem = h('p', { class: 'problem', role: 'alert', hidden: true });
  const confirm = h('button', { class: 'primary' }, action);
  const finish = (afterwards: (() => void) | undefined): void => {
    if (afterwards === undefined) return;
    dialog.close();
    afterwards();
  };
  const fail = (error: unknown): void => {
    // The user may have closed the dialog during a long operation.
    if (!dialog.element.open) note(describeFailure(error), 'bad');
    problem.textContent = describeFailure(error);
    problem.hidden = false;
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    problem.hidden = true;
    confirm.disabled = true;
    work()
      .then(finish, fail)
      .finally(() => (confirm.disabled = false));
  };
  const dialog = openDialog(
    title,
    [h('form', { submit }, fields, problem, h('footer', {}, confirm))],
    'small',
  );
}

const NOTE_MS = 6_000;
const notes = h('div', { class: 'notes', role: 'status', 'aria-live': 'polite' });

/** Shows a notification for a few seconds. */
export function note(text: string, kind: 'good' | 'bad' = 'good'): void {
  const item = h('p', { class: kind }, text);
  // Append to the topmost open dialog, so that the notification appears above it.
  ([...document.querySelectorAll('dialog[open]')].at(-1) ?? document.body).append(notes);
  notes.append(item);
  setTimeout(() => item.remove(), kind === 'bad' ? 2 * NOTE_MS : NOTE_MS);
}

/** Runs the action of a button, and shows its error if it fails. */
export function attempt(work: () => Promise<void>): void {
  work().catch((error: unknown) => note(describeFailure(error), 'bad'));
}

/** An action in a row of a table. */
export function actionLink(label: string, work: () => Promise<void> | void): HTMLButtonElement {
  return button(label, () => attempt(async () => work()), { class: 'link' });
}

/** Shows a placeholder while `work` runs, and then its result or its error. */
export function later(work: Promise<Child>, waiting = 'Loading …'): HTMLElement {
  const place = h('div', {}, h('p', { class: 'muted' }, waiting));
  work.then(
    (content) => fill(place, content),
    (error: unknown) => fill(place, h('p', { class: 'problem', role: 'alert' }, describeFailure(error))),
  );
  return place;
}

/** Shows a text with a button that copies it. */
export function copyable(label: string, value: string): HTMLElement {
  const field = h('input', { value, readonly: true, 'aria-label': label });
  const copy = (): void => {
    field.select();
    // Browsers have a clipboard for secure contexts only; elsewhere the text is selected.
    const clipboard = (navigator as Partial<Navigator>).clipboard;
    if (clipboard === undefined) note('The text is selected. Press Ctrl+C or ⌘C to copy it.');
    else attempt(() => clipboard.writeText(value).then(() => note('Copied.')));
  };
  return h('div', { class: 'copyable' }, h('span', {}, label), field, button('Copy', copy));
}
