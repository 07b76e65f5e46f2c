// The parts that the pages for keys, roles and providers share.

import { attempt, copyable, later } from '../dialog.ts';
import { button, fill, h, type Child } from '../dom.ts';

interface ListPage {
  readonly title: string;
  readonly about: string;
  /** The label of the button that calls `create`. */
  readonly action: string;
  readonly create: (reload: () => void) => Promise<void>;
  readonly list: (reload: () => void) => Promise<Child>;
}

export function listPage({ title, about, action, create, list }: ListPage): HTMLElement {
  const place = h('div');
  const reload = (): void => fill(place, later(list(reload)));
  const add = button(action, () => attempt(() => create(reload)), { class: 'primary' });
  reload();
  return h(
    'section',
    { class: 'identities' },
    h('div', { class: 'row' }, h('h1', {}, title), add),
    h('p', { class: 'muted' }, about),
    place,
  );
}

export function newSecret(accessKeyId: string, secret: string, close: () => void): Child {
  return [
    h('p', {}, 'The secret key is shown only once. Save it now.'),
    copyable('Access key', accessKeyId),
    copyable('Secret', secret),
    h('footer', {}, button('Done', close, { class: 'primary' })),
  ];
}
