// Edits the bucket policy as JSON.

import { attempt } from '../dialog.ts';
import { button, fill, h } from '../dom.ts';
import { indentedJson } from '../format.ts';
import { allowsEveryone } from '../public-access.ts';
import { confirmSave, reloading, type EditorOptions } from './setting-editor.ts';
import type { StoredSetting } from './stored-setting.ts';

const POLICY = { subresource: 'policy', absentCode: 'NoSuchBucketPolicy' };

export function policyEditor(options: EditorOptions): HTMLElement {
  return reloading(options, POLICY, (stored, reload) => policyForm(options.owner.bucket, stored, reload));
}

function policyForm(bucket: string, stored: StoredSetting, reload: () => void): HTMLElement {
  const field = h(
    'textarea',
    { 'aria-label': 'Policy', rows: '12', spellcheck: 'false' },
    indentedJson(stored.text),
  );
  const save = (text: string): void =>
    attempt(async () => {
      if (await confirmSave('Policy', warningsOf(text))) await stored.save(text);
    });
  const actions = h(
    'div',
    { class: 'row' },
    button('Save', () => save(field.value.trim()), { class: 'primary' }),
    button('Reset', reload, { class: 'quiet' }),
    stored.text === '' ? undefined : button('Remove', () => save(''), { class: 'quiet' }),
  );
  if (stored.text !== '') return h('div', {}, field, actions);
  const begin = (): void => {
    field.value = exampleFor(bucket);
    fill(place, field, actions);
    field.focus();
  };
  const place = h(
    'div',
    {},
    h('p', { class: 'muted' }, 'Not configured.'),
    button('Insert an example', begin),
  );
  return place;
}

function warningsOf(policy: string): readonly string[] {
  if (policy === '') return ['The policy will be removed, including the statements that deny access.'];
  return allowsEveryone(policy)
    ? ['This policy allows requests from anyone, also without an access key.']
    : [];
}

function exampleFor(bucket: string): string {
  const statement = {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::${bucket}/public/*`,
  };
  return JSON.stringify({ Version: '2012-10-17', Statement: [statement] }, undefined, 2);
}
