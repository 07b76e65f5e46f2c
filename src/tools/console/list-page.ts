// The frame of a page that lists things and creates new ones.

import { actionButton, later } from './dialog.ts';
import { fill, h, type Child } from './dom.ts';

interface ListPage {
  readonly title: string;
  readonly about: string;
  /** The label of the button that calls `create`. */
  readonly action: string;
  readonly create: (reload: () => void) => Promise<void> | void;
  /** Decides whether that button is shown. Absent: it is. */
  readonly offer?: (control: HTMLElement) => HTMLElement;
  /** A second button, before the first. */
  readonly otherAction?: { readonly label: string; readonly create: (reload: () => void) => void };
  readonly list: (reload: () => void) => Promise<Child>;
}

export function listPage({ title, about, action, create, offer, otherAction, list }: ListPage): HTMLElement {
  const place = h('div');
  const reload = (): void => fill(place, later(list(reload)));
  const add = actionButton(action, () => create(reload), { class: 'primary' });
  const other = otherAction && actionButton(otherAction.label, () => otherAction.create(reload));
  reload();
  return h(
    'section',
    { class: 'identities' },
    h('div', { class: 'row' }, h('h1', {}, title), other, offer?.(add) ?? add),
    h('p', { class: 'muted' }, about),
    place,
  );
}
