// Edits one setting in its form or as XML, and saves it.
//
// Both ways of editing pass the same checks and confirmations. After a save the editor loads the setting
// again, so that it shows what the server stored.

import { ask, later, note } from '../dialog.ts';
import { button, fill, h } from '../dom.ts';
import { ProblemLine } from '../form-problems.ts';
import type { Session } from '../session.ts';
import { elements, indentedXml, parseStrictXml, xmlText, type Xml } from '../xml.ts';
import { formDraft, type Draft } from './form-fields.ts';
import { problemIn, type SettingForm } from './form-model.ts';
import { loadSetting, type Owner, type StoredSetting } from './stored-setting.ts';

export interface EditorOptions {
  readonly session: Session;
  readonly owner: Owner;
  readonly onSaved?: () => void;
}

export function settingEditor(form: SettingForm, options: EditorOptions): HTMLElement {
  return reloading(options, form, (stored, reload) => new SettingEditor(form, stored, reload).element);
}

/** Shows `render` of the stored setting, or why it could not be loaded. Reloads after each save. */
export function reloading(
  { session, owner, onSaved }: EditorOptions,
  name: Parameters<typeof loadSetting>[2],
  render: (stored: StoredSetting, reload: () => void) => HTMLElement,
): HTMLElement {
  const place = h('div');
  const load = async (): Promise<HTMLElement> => {
    const { text, save } = await loadSetting(session, owner, name);
    const saveAndReload = async (body: string): Promise<void> => {
      await save(body);
      note('Saved.');
      reload();
      onSaved?.();
    };
    return render({ text, save: saveAndReload }, reload);
  };
  const reload = (): void => fill(place, later(load()));
  reload();
  return place;
}

/** Resolves to true if there is nothing to confirm. */
export async function confirmSave(title: string, warnings: readonly string[]): Promise<boolean> {
  if (warnings.length === 0) return true;
  return ask({
    title: `${title}: save this change?`,
    text: warnings.join('\n\n'),
    action: 'Save',
    isHarmful: true,
  });
}

class SettingEditor {
  readonly element: HTMLFormElement;
  readonly #form: SettingForm;
  readonly #stored: StoredSetting;
  readonly #before: Xml;
  readonly #place = h('div', { class: 'editor' });
  readonly #problem = new ProblemLine();
  readonly #save = h('button', { class: 'primary' }, 'Save');
  readonly #reset: HTMLButtonElement;
  readonly #switch = button('Edit as XML', () => this.#run(() => this.#switchMode()), { class: 'quiet' });
  #draft: Draft;
  /** Present while the user edits XML. */
  #source: HTMLTextAreaElement | undefined;

  constructor(form: SettingForm, stored: StoredSetting, reload: () => void) {
    this.#form = form;
    this.#stored = stored;
    this.#before = stored.text === '' ? form.empty : parseStrictXml(stored.text);
    this.#draft = formDraft(form, this.#before);
    this.#reset = button('Reset', reload, { class: 'quiet' });
    const submit = (event: Event): void => {
      event.preventDefault();
      this.#run(() => this.#submit());
    };
    const actions = h('div', { class: 'row' }, this.#save, this.#reset, this.#switch);
    const props = { 'aria-label': form.title, submit, input: () => this.#markChanged() };
    this.element = h('form', props, this.#place, this.#problem.element, actions);
    this.#problem.watch(this.element);
    fill(this.#place, this.#draft.content);
    this.#markChanged();
  }

  #markChanged(): void {
    const text = this.#source?.value ?? indentedXml(this.#draft.current());
    const isUnchanged = text === indentedXml(this.#before);
    this.#save.disabled = isUnchanged;
    this.#reset.hidden = isUnchanged;
  }

  #run(work: () => Promise<void> | void): void {
    this.#problem.clear();
    this.#save.disabled = true;
    Promise.resolve()
      .then(work)
      .catch((error: unknown) => this.#problem.show(error))
      .finally(() => this.#markChanged());
  }

  #switchMode(): void {
    if (this.#source === undefined) {
      // A number box with invalid text has an empty value, which would remove its element.
      if (this.element.querySelector('input[type=number]:invalid') !== null && !this.element.reportValidity())
        return;
      const props = { 'aria-label': `${this.#form.title} as XML`, rows: '14', spellcheck: 'false' };
      this.#source = h('textarea', props, indentedXml(this.#draft.current()));
    } else {
      this.#draft = formDraft(this.#form, this.#parsed(this.#source));
      this.#source = undefined;
    }
    fill(this.#place, this.#source ?? this.#draft.content);
    this.#switch.textContent = this.#source === undefined ? 'Edit as XML' : 'Edit in the form';
  }

  #parsed({ value }: HTMLTextAreaElement): Xml {
    const document = parseStrictXml(value);
    const { name } = this.#form.empty;
    if (document.name !== name) throw new Error(`The root element must be <${name}>.`);
    return document;
  }

  async #submit(): Promise<void> {
    const form = this.#form;
    const after = this.#source === undefined ? this.#draft.current() : this.#parsed(this.#source);
    const problem = problemIn(form, after);
    if (problem !== undefined) throw new Error(problem);
    const warnings = form.warningsOf?.(this.#before, after) ?? [];
    const { list } = form;
    const isRemoval = list !== undefined && elements(after, list.path).length === 0;
    const removal = isRemoval ? [`Every ${list.noun} will be removed.`] : [];
    if (!(await confirmSave(form.title, [...removal, ...warnings]))) return;
    await this.#stored.save(isRemoval ? '' : xmlText(after));
  }
}
