// The choice of an account, and of its buckets, in the forms that create something for an account.

import { h } from '../dom.ts';
import { field, partsOf, PLAIN, type Fields } from '../form-parts.ts';
import { countText } from '../format.ts';
import { listAccounts, listAllUsage, listBuckets } from '../s3.ts';
import { isRefusal, type Session } from '../session.ts';

export const OPERATOR_ACCOUNT = '000000000000';
const ACCOUNT = /^[0-9]{12}$/;
const ANOTHER = 'another';
const SUGGESTIONS_MAX = 1000;

export interface AccountChoice {
  readonly options: readonly { readonly account: string; readonly label: string }[];
  readonly preselected: string;
}

/**
 * `bucketOwners` has one entry for each bucket. The user's own account is preselected, so that no tenant
 * gets a key or a bucket by accident.
 */
export function accountChoiceOf(
  own: string,
  bucketOwners: readonly string[],
  known: readonly { readonly account: string; readonly name: string }[],
): AccountChoice {
  const buckets = new Map<string, number>();
  for (const owner of bucketOwners) buckets.set(owner, (buckets.get(owner) ?? 0) + 1);
  const names = new Map(known.map(({ account, name }) => [account, name]));
  const accounts = [...new Set([own, ...buckets.keys(), ...names.keys()])]
    .filter((one) => ACCOUNT.test(one))
    .sort();
  const options = accounts.map((account) => {
    const role = account === OPERATOR_ACCOUNT ? 'operators, ' : '';
    const name = names.get(account) ?? '';
    return {
      account,
      label: `${name === '' ? '' : `${name}, `}${account} (${role}${countText(buckets.get(account) ?? 0, 'bucket')})`,
    };
  });
  return { options, preselected: accounts.includes(own) ? own : ANOTHER };
}

export interface AccountField extends Fields<string> {
  /** The account of each bucket, by the bucket's name. */
  readonly owners: ReadonlyMap<string, string>;
}

export async function accountField(session: Session): Promise<AccountField> {
  const [own, usage, known] = await Promise.all([
    ownAccount(session),
    listAllUsage(session),
    listAccounts(session),
  ]);
  const existing = usage.filter(({ deletedBucket }) => deletedBucket === undefined);
  const { options, preselected } = accountChoiceOf(
    own,
    existing.map(({ account }) => account),
    known,
  );
  const select = h(
    'select',
    {},
    options.map(({ account, label }) => h('option', { value: account }, label)),
    h('option', { value: ANOTHER }, 'Another account …'),
  );
  select.value = preselected;
  const digits = { pattern: '[0-9]{12}', title: 'twelve digits', inputmode: 'numeric', autocomplete: 'off' };
  const input = h('input', { required: true, ...digits });
  const typed = h(
    'label',
    {},
    'Twelve digits',
    input,
    h('small', {}, 'Any unused number creates a new account.'),
  );
  const showInput = (): void => {
    input.disabled = select.value !== ANOTHER;
    typed.hidden = input.disabled;
  };
  select.addEventListener('input', showInput);
  showInput();
  const value = (): string => (select.value === ANOTHER ? input.value : select.value);
  const owners = new Map(existing.map(({ bucket, account }) => [bucket, account]));
  return { content: [h('label', {}, 'Account', select), typed], value, owners };
}

export interface BucketsField extends Fields<string[]> {
  readonly input: HTMLInputElement;
}

export function bucketsField({ owners }: AccountField, before: readonly string[] = []): BucketsField {
  const names = [...owners.keys()].slice(0, SUGGESTIONS_MAX);
  const suggestions = h(
    'datalist',
    { id: 'bucket-names' },
    names.map((value) => h('option', { value })),
  );
  // Separators alone would be an empty list, which means all buckets.
  const input = h('input', {
    ...PLAIN,
    required: true,
    pattern: '.*[^\\s,].*',
    list: suggestions.id,
    value: before.join(' '),
    'data-errors': 'buckets BucketAlreadyExists InvalidRequest TooManyBuckets',
  });
  const value = (): string[] => partsOf(input.value, /[\s,]/);
  return {
    content: [field('Only these buckets', input, 'one name, or several separated by spaces'), suggestions],
    value,
    input,
  };
}

/** Empty if the key may not list buckets. */
async function ownAccount(session: Session): Promise<string> {
  try {
    return (await listBuckets(session)).account;
  } catch (error) {
    if (isRefusal(error, 'AccessDenied')) return '';
    throw error;
  }
}
