// The form for a new access key. It leads to a key for named buckets; an unrestricted key takes a deliberate
// choice, because in the operators' account it administers the cluster.

import type { RequestOf } from '../../../contracts/operations.ts';
import { openForm } from '../dialog.ts';
import { h } from '../dom.ts';
import { alternatives, checkbox, expiryField, field, type Fields } from '../form-parts.ts';
import { nameText } from '../format.ts';
import type { Session } from '../session.ts';
import { accountField, bucketsField, OPERATOR_ACCOUNT, type AccountField } from './account-field.ts';
import { showCredentials } from './new-credentials.ts';

type Rights = Pick<RequestOf<'AdminCreateKey'>, 'policy' | 'buckets' | 'read_only'>;

export const ADMINISTRATOR_WARNING = 'An unrestricted key of this account can administer the whole cluster.';

export async function openNewKey(session: Session, reload: () => void): Promise<void> {
  const account = await accountField(session);
  const name = h('input', { maxlength: '128', autocomplete: 'off', autofocus: true });
  const rights = alternatives<Rights>(
    'Permissions',
    ['Named buckets', scopeFields(bucketsField(account))],
    ['All buckets of the account', scopeFields({ content: undefined, value: () => ['*'] })],
    ['Unrestricted', { content: undefined, value: () => ({ policy: '' }) }],
  );
  const end = expiryField(session);
  const warning = h('p', { class: 'caution', role: 'status', hidden: true });
  const warn = (): void => {
    warning.textContent = warningOf(rights.value(), account);
    warning.hidden = warning.textContent === '';
  };
  const fields = [field('Description', name), rights.content, account.content, end.content, warning];
  openForm('New access key', 'Create key', h('div', { class: 'controls', input: warn }, fields), async () => {
    const key = await session.admin('AdminCreateKey', {
      account: account.value(),
      name: name.value,
      ...rights.value(),
      expires: end.value() ?? '',
    });
    return () => {
      showCredentials(session, 'New access key', key);
      reload();
    };
  });
}

function scopeFields(buckets: Fields<string[]>): Fields<Rights> {
  const readOnly = checkbox('Read-only');
  return {
    content: [buckets.content, readOnly.content],
    value: () => ({ buckets: buckets.value(), read_only: readOnly.value() }),
  };
}

function warningOf({ policy, buckets = [] }: Rights, { owners, value }: AccountField): string {
  if (policy === '') return value() === OPERATOR_ACCOUNT ? ADMINISTRATOR_WARNING : '';
  const other = buckets.find((name) => !name.includes('*') && owners.get(name) !== value());
  if (other === undefined) return '';
  const owner = owners.get(other);
  return owner === undefined
    ? `There is no bucket ${nameText(other)} yet.`
    : `The bucket ${other} belongs to account ${owner}. A key of another account also needs a bucket policy.`;
}
