// Modal dialogs, notifications and the buttons that start work.
//
// Invariants:
//   1. A click beside or inside a dialog never closes it. It may be the end of a selection of text.
//   2. What the store says only once stays until the user chooses Done, even if the sign-in ends.
//   3. A button starts its work once, however often it is pressed meanwhile.

import { button, fill, h, type Child, type Props } from './dom.ts';
import { ProblemLine } from './form-problems.ts';
import { describeFailure } from './session.ts';

export interface Dialog {
  readonly element: HTMLDialogElement;
  readonly close: () => void;
}

/** Opens a native modal dialog, which closes on Escape and traps the keyboard focus. */
export function openDialog(title: string, content: readonly Child[], kind = ''): Dialog {
  const close = (): void => element.close();
  const element = showModal(title, button('Close', close, { class: 'quiet' }), content, kind);
  element.addEventListener('close', () => element.remove());
  return { element, close };
}

/** Shows what cannot be fetched again, such as a secret. */
export function openResult(title: string, content: Child): void {
  const stay = (event: Event): void => event.preventDefault();
  const close = (): void => {
    removeEventListener('beforeunload', stay);
    element.returnValue = 'done';
    element.close();
  };
  const done = h('footer', {}, button('Done', close, { class: 'primary' }));
  const element = showModal(title, undefined, [content, done], 'small result');
  addEventListener('beforeunload', stay);
  element.addEventListener('cancel', stay);
  // Browsers do not let a page refuse Escape twice in a row.
  element.addEventListener('close', () =>
    element.returnValue === 'done' ? element.remove() : element.showModal(),
  );
}

function showModal(
  title: string,
  control: Child,
  content: readonly Child[],
  kind: string,
): HTMLDialogElement {
  const head = h('header', {}, h('h2', {}, title), control);
  const element = h('dialog', { class: kind, 'aria-label': title }, head, ...content);
  document.body.append(element);
  element.showModal();
  return element;
}

/** Replaces everything on the page except a result that the user has yet to read. */
export function showPage(...content: readonly HTMLElement[]): void {
  for (const child of [...document.body.children]) if (!child.matches('dialog.result')) child.remove();
  document.body.prepend(...content);
}

/** The second click of a double click would reach whatever the first has put under the pointer. */
export function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail < 2 || !(event.target instanceof HTMLButtonElement)) return;
  event.preventDefault();
  event.stopPropagation();
}

export interface Question {
  readonly title: string;
  readonly text: string;
  /** The label of the confirm button. */
  readonly action: string;
  readonly isHarmful?: boolean;
  /** Shown below the text. */
  readonly detail?: Child;
}

/** Whether the user said yes. */
export function ask({ title, text, action, isHarmful = false, detail }: Question): Promise<boolean> {
  return new Promise((resolve) => {
    let answer = false;
    const accept = (): void => {
      answer = true;
      dialog.close();
    };
    const yes = button(action, accept, { class: isHarmful ? 'harmful' : 'primary' });
    const no = button('Cancel', () => dialog.close());
    const buttons = h('footer', {}, no, yes);
    const dialog = openDialog(title, [h('p', {}, text), detail, buttons], 'small');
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
  const problem = new ProblemLine();
  const confirm = h('button', { class: 'primary' }, action);
  const finish = (afterwards: (() => void) | undefined): void => {
    if (afterwards === undefined) return;
    dialog.close();
    afterwards();
  };
  const fail = (error: unknown): void => {
    // The user may have closed the dialog during a long operation.
    if (!dialog.element.open) note(describeFailure(error), 'bad');
    problem.show(error);
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    problem.clear();
    confirm.disabled = true;
    work()
      .then(finish, fail)
      .finally(() => (confirm.disabled = false));
  };
  const form = h('form', { submit }, fields, problem.element, h('footer', {}, confirm));
  problem.watch(form);
  const dialog = openDialog(title, [form], 'small');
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

/** Runs some work, and shows its error if it fails. */
export function attempt(work: () => Promise<void>): void {
  work().catch((error: unknown) => note(describeFailure(error), 'bad'));
}

/** A disabled button would lose the keyboard focus, so a busy one only ignores the user. */
export function actionButton(
  label: string,
  work: () => Promise<void> | void,
  props: Props = {},
): HTMLButtonElement {
  const run = async (): Promise<void> => {
    if (control.ariaDisabled === 'true') return;
    control.ariaDisabled = 'true';
    try {
      await work();
    } finally {
      control.ariaDisabled = null;
    }
  };
  const control = button(label, () => attempt(run), props);
  return control;
}

/** An action in a row of a table. `name` is the label for screen readers. */
export function actionLink(
  label: string,
  work: () => Promise<void> | void,
  name?: string,
): HTMLButtonElement {
  return actionButton(label, work, { class: 'link', 'aria-label': name });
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
