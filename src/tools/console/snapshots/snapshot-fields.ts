// The form fields that several dialogs of the Snapshots tab share.

import type { App } from '../app.ts';
import { h, type Props } from '../dom.ts';
import type { Fields } from '../form-parts.ts';

export const DAY_S = 86_400;
const NAME = '[A-Za-z][A-Za-z0-9._\\-]{0,62}';
const NAME_RULE = 'A letter, then letters, digits, dots, hyphens and underscores.';

export function textField(label: string, hint: string, props: Props = {}): Fields<string> {
  const input = h('input', { autocomplete: 'off', spellcheck: 'false', ...props });
  return { content: h('label', {}, label, input, h('small', {}, hint)), value: () => input.value };
}

export function nameField(label: string, props: Props = {}): Fields<string> {
  return textField(label, NAME_RULE, { pattern: NAME, title: NAME_RULE, autofocus: true, ...props });
}

export function prefixField(): Fields<string> {
  return textField('Key prefix', 'Leave empty for the whole bucket.');
}

const UNITS: readonly (readonly [name: string, seconds: number])[] = [
  ['days', DAY_S],
  ['hours', 3600],
  ['minutes', 60],
  ['seconds', 1],
];

/** The largest unit that expresses the period exactly. */
function unitOf(seconds: number): readonly [name: string, seconds: number] {
  return UNITS.find(([, length]) => seconds % length === 0) ?? ['seconds', 1];
}

export function periodText(seconds: number): string {
  const [name, length] = unitOf(seconds);
  return seconds === length ? `1 ${name.slice(0, -1)}` : `${(seconds / length).toLocaleString()} ${name}`;
}

/** A number and its unit. The value is in seconds, and undefined while the field is empty. */
export function periodField(label: string, seconds?: number, props: Props = {}): Fields<number | undefined> {
  const [, unitS] = unitOf(seconds ?? DAY_S);
  const value = seconds === undefined ? '' : String(seconds / unitS);
  const count = h('input', { type: 'number', min: '1', value, ...props });
  const options = UNITS.map(([name, length]) =>
    h('option', { value: String(length), selected: length === unitS }, name),
  );
  const unit = h('select', { 'aria-label': `Unit of "${label}"` }, options);
  return {
    content: h('div', { class: 'period' }, h('label', {}, label, count), unit),
    value: () => (count.value === '' ? undefined : Number(count.value) * Number(unit.value)),
  };
}

type Scope = { readonly Buckets: string[] } | { readonly AllBuckets: true };

/** Chooses named buckets or all of them. `names` is undefined for all. */
export function scopeField({ cluster }: App, names: readonly string[] | undefined): Fields<Scope> {
  const all = h('input', { type: 'checkbox', checked: names === undefined });
  const props = { required: true, autocomplete: 'off', spellcheck: 'false' };
  const input = h('input', {
    ...props,
    value: names?.join(' '),
    'data-errors': 'InvalidBucketName NoSuchBucket',
  });
  const named = h('label', {}, 'Bucket names', input, h('small', {}, 'Separate them with spaces.'));
  const showInput = (): void => {
    input.disabled = all.checked;
    named.hidden = all.checked;
  };
  all.addEventListener('change', showInput);
  showInput();
  const words = `All buckets of ${cluster === undefined ? 'this account' : 'the cluster'}`;
  return {
    content: [h('label', { class: 'check' }, all, words), named],
    value: () =>
      all.checked ? { AllBuckets: true } : { Buckets: input.value.split(/[\s,]+/).filter(Boolean) },
  };
}
