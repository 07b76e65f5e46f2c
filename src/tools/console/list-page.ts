// The frame of a page that lists things and creates new ones.

import { attempt, later } from './dialog.ts';
import { button, fill, h, type Child } from './dom.ts';

interface ListPage {
  readonly title: string;
  readonly about: string;
  /** The label of the button that calls `create`. */
  readonly action: string;
  readonly create: (reload: () => void) => Promise<void> | void;
  /** A second button, before the first. */
  readonly otherAction?: { readonly label: string; readonly create: (reload: () => void) => void };
  readonly list: (reload: () => void) => Promise<Child>;
}

export function listPage({ title, about, action, create, otherAction, list }: ListPage): HTMLElement {
  const place = h('div');
  const reload = (): void => fill(place, later(list(reload)));
  const add = button(action, () => attempt(async () => create(reload)), { class: 'primary' });
  const other = otherAction && button(otherAction.label, () => otherAction.create(reload));
  reload();
  return h(
    'section',
    { class: 'identities' },
    h('div', { class: 'row' }, h('h1', {}, title), other, add),
    h('p', { class: 'muted' }, about),
    place,
  );
}
