// The controls that the forms in dialogs share.

import { h, type Child, type Props } from './dom.ts';
import { FieldProblem } from './form-problems.ts';

/** A part of a form, and what the user has entered there. */
export interface Fields<Value> {
  readonly content: Child;
  readonly value: () => Value;
}

export const PLAIN: Props = { autocomplete: 'off', spellcheck: 'false' };

export function field(label: string, control: HTMLElement, hint?: string): HTMLElement {
  return h('label', {}, label, control, hint === undefined ? undefined : h('small', {}, hint));
}

/** `errors` names the error codes and members of the request that are about this field. */
export function requiredInput(value = '', errors?: string): HTMLInputElement {
  return h('input', { ...PLAIN, required: true, value, 'data-errors': errors });
}

/** A key lasts to the end of the chosen day, in the user's time zone. Undefined: the day was not changed. */
export function expiryField(clock: { readonly nowMs: number }, stored = ''): Fields<string | undefined> {
  const before = stored === '' ? '' : localDayOf(new Date(stored));
  const input = h('input', { type: 'date', max: '9999-01-01', value: before });
  const value = (): string | undefined => {
    if (input.value === before) return undefined;
    if (input.value === '') return '';
    const end = new Date(`${input.value}T23:59:59`);
    if (end.getTime() <= clock.nowMs) throw new FieldProblem(input, 'Choose today or a later day.');
    return end.toISOString();
  };
  return { content: field('Expires on', input, 'At the end of that day. Leave empty for no expiry.'), value };
}

function localDayOf(time: Date): string {
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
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
