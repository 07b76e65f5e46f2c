// The controls that the forms in dialogs share.

import { h, type Child, type Props } from './dom.ts';

/** A part of a form, and what the user has entered there. */
export interface Fields<Value> {
  readonly content: Child;
  readonly value: () => Value;
}

export const PLAIN: Props = { autocomplete: 'off', spellcheck: 'false' };

export function field(label: string, control: HTMLElement, hint?: string): HTMLElement {
  return h('label', {}, label, control, hint === undefined ? undefined : h('small', {}, hint));
}

export function requiredInput(value = ''): HTMLInputElement {
  return h('input', { ...PLAIN, required: true, value });
}

export function checkbox(label: string, checked = false): Fields<boolean> {
  const input = h('input', { type: 'checkbox', checked });
  return { content: h('label', { class: 'check' }, input, label), value: () => input.checked };
}

export function partsOf(text: string, separator: RegExp): string[] {
  return text
    .split(separator)
    .map((part) => part.trim())
    .filter(Boolean);
}

/** A list that selects one of several groups of fields by its name. The first is preselected. */
export function alternatives<Value>(
  label: string,
  first: readonly [string, Fields<Value>],
  ...others: readonly (readonly [string, Fields<Value>])[]
): Fields<Value> {
  const all = [first, ...others];
  const select = h('select', {}, ...all.map(([name]) => h('option', {}, name)));
  const groups = all.map(([, { content }]) => h('fieldset', { class: 'controls' }, content));
  const showSelected = (): void => {
    // An invalid value in a hidden control would block the submission without a message.
    for (const [index, group] of groups.entries())
      group.hidden = group.disabled = index !== select.selectedIndex;
  };
  select.addEventListener('input', showSelected);
  showSelected();
  return {
    content: [field(label, select), groups],
    value: () => (all[select.selectedIndex] ?? first)[1].value(),
  };
}
