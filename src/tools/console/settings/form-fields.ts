// Renders the fields of a setting form, and collects the user's edits into a document.

import { button, fill, h, type Child } from '../dom.ts';
import { elements, indentedXml, withElements, type Xml } from '../xml.ts';
import { applyEdits, CHECKED, itemName, unknownParts } from './form-model.ts';
import type { Field, ItemList, Section, SettingForm } from './form-model.ts';

/** The numbers of S3's documents have 32 bits. */
const NUMBER_MAX = 2 ** 31 - 1;

export interface Draft {
  readonly content: Child;
  /** The element with the edits so far. */
  readonly current: () => Xml;
}

/** Adding or removing an item dispatches `input`, as the controls do. */
export function formDraft(form: SettingForm, document: Xml): Draft {
  const own = sectionDraft(form, document);
  const { list } = form;
  if (list === undefined) return own;
  const stored = elements(document, list.path);
  const items = listDraft(list, stored);
  const current = (): Xml => {
    const now = items.current();
    return now.length + stored.length === 0 ? own.current() : withElements(own.current(), list.path, now);
  };
  return { content: [own.content, items.content], current };
}

function listDraft(
  list: ItemList,
  stored: readonly Xml[],
): { content: Child; current: () => readonly Xml[] } {
  const drafts = new Map<HTMLElement, Draft>();
  const place = h('div', { class: 'items' });
  const current = (): readonly Xml[] => [...drafts.values()].map((draft) => draft.current());
  const renumber = (): void => {
    for (const [index, legend] of place.querySelectorAll('legend').entries())
      fill(legend, itemName(list.noun, index));
    place.dispatchEvent(new Event('input', { bubbles: true }));
  };
  const append = (item: Xml): HTMLElement => {
    const draft = sectionDraft(list, item);
    const remove = (): void => {
      drafts.delete(box);
      box.remove();
      renumber();
      add.focus();
    };
    const removal = button(`Remove ${list.noun}`, remove, { class: 'link' });
    const box = h('fieldset', { class: list.noun }, h('legend'), draft.content, removal);
    drafts.set(box, draft);
    place.append(box);
    return box;
  };
  const add = button(`Add ${list.noun}`, () => {
    append(list.create(current())).querySelector<HTMLElement>('input, textarea')?.focus();
    renumber();
  });
  for (const item of stored) append(item);
  renumber();
  return { content: [place, h('div', {}, add)], current };
}

function sectionDraft(section: Section, element: Xml): Draft {
  const inputs = section.fields.map((field) => inputOf(field, element));
  const current = (): Xml => {
    const changed = inputs.filter(({ value, initial }) => value() !== initial);
    return applyEdits(section, element, new Map(changed.map(({ field, value }) => [field, value()])));
  };
  const showApplicable = (): void => {
    const now = current();
    for (const { field, label, control } of inputs) {
      control.setCustomValidity(field.problemOf?.(field.read(now)) ?? '');
      label.hidden = field.applies?.(now) === false;
      // An invalid value in a hidden control would block the submission without a message.
      control.disabled = field.applies?.(now) === false || field.isFixed?.(element) === true;
    }
  };
  showApplicable();
  const labels = inputs.map(({ label }) => label);
  const fields =
    labels.length === 0 ? undefined : h('div', { class: 'fields', input: showApplicable }, labels);
  return { content: [fields, unknownNote(unknownParts(section, element))], current };
}

function unknownNote(parts: readonly Xml[]): Child {
  if (parts.length === 0) return undefined;
  const text = parts.map((part) => indentedXml(part)).join('\n');
  const about = h('small', {}, 'The form keeps these parts unchanged. Edit the XML to change them.');
  return h('div', { class: 'kept' }, about, h('pre', { tabindex: '0' }, text));
}

type ControlElement = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement;

interface Input {
  readonly field: Field;
  readonly label: HTMLElement;
  readonly control: ControlElement;
  readonly value: () => string;
  /** As the control holds it. That may differ from the stored text: a text box drops line breaks. */
  readonly initial: string;
}

function inputOf(field: Field, element: Xml): Input {
  const stored = field.read(element);
  if (field.control.kind === 'checkbox') {
    const control = h('input', { type: 'checkbox', checked: stored === CHECKED });
    const label = h('label', { class: `check ${field.width ?? 'wide'}` }, control, field.label);
    return { field, label, control, value: () => (control.checked ? CHECKED : ''), initial: stored };
  }
  const control = controlOf(field, stored);
  control.value = stored;
  const label = h(
    'label',
    { class: field.width },
    field.label,
    control,
    field.hint && h('small', {}, field.hint),
  );
  // A number box also accepts `1e2` and `7.0`, which S3 does not.
  const value = (): string =>
    field.control.kind === 'number' && control.value !== '' ? String(Number(control.value)) : control.value;
  return { field, label, control, value, initial: value() };
}

function controlOf({ control }: Field, stored: string): ControlElement {
  switch (control.kind) {
    case 'select': {
      const options = Object.entries(control.options);
      if (!options.some(([value]) => value === stored)) options.push([stored, stored]);
      return h(
        'select',
        {},
        options.map(([value, text]) => h('option', { value }, text)),
      );
    }
    case 'number':
      return h('input', { type: 'number', min: String(control.min), max: String(NUMBER_MAX) });
    case 'lines':
      return h('textarea', { rows: '2', spellcheck: 'false' });
    default:
      return h('input', { autocomplete: 'off', spellcheck: 'false' });
  }
}
