// Edits the bucket policy as JSON.

import { actionButton } from '../dialog.ts';
import { button, fill, h } from '../dom.ts';
import { ProblemLine } from '../form-problems.ts';
import { indentedJson } from '../format.ts';
import { allowsEveryone, publicReadStatement } from '../public-access.ts';
import { isRefusal } from '../session.ts';
import { blocksOf, BLOCK_LABELS } from './public-access-form.ts';
import { confirmSave, reloading, type EditorOptions } from './setting-editor.ts';
import type { StoredSetting } from './stored-setting.ts';

export const POLICY = { subresource: 'policy', absentCode: 'NoSuchBucketPolicy' };

export function policyEditor(options: EditorOptions): HTMLElement {
  return reloading(options, POLICY, (stored, reload) => policyForm(options, stored, reload));
}

function policyForm(options: EditorOptions, stored: StoredSetting, reload: () => void): HTMLElement {
  const field = h(
    'textarea',
    { 'aria-label': 'Policy', rows: '12', spellcheck: 'false' },
    indentedJson(stored.text),
  );
  const problem = new ProblemLine();
  const save = async (text: string): Promise<void> => {
    problem.clear();
    try {
      if (await confirmSave('Policy', warningsOf(text))) await stored.save(text);
    } catch (error) {
      problem.show((await isBlockedAsPublic(options, text, error)) ? new Error(BLOCKED) : error);
    }
  };
  const actions = h(
    'div',
    { class: 'row' },
    actionButton('Save', () => save(field.value.trim()), { class: 'primary' }),
    button('Reset', reload, { class: 'quiet' }),
    stored.text === '' ? undefined : actionButton('Remove', () => save(''), { class: 'quiet' }),
  );
  if (stored.text !== '') return h('div', { class: 'editor' }, field, problem.element, actions);
  const begin = (): void => {
    field.value = exampleFor(options.owner.bucket);
    fill(place, h('div', { class: 'editor' }, field, problem.element, actions));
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

const BLOCKED = `This bucket refuses public policies. Under Public access, turn off "${BLOCK_LABELS.BlockPublicPolicy}" first.`;

/** S3 refuses such a policy exactly as it refuses a key without the permission. */
async function isBlockedAsPublic(
  { session, owner }: EditorOptions,
  policy: string,
  error: unknown,
): Promise<boolean> {
  if (!isRefusal(error, 'AccessDenied') || policy === '' || !allowsEveryone(policy)) return false;
  return (await blocksOf(session, owner.bucket)).includes('BlockPublicPolicy');
}

function warningsOf(policy: string): readonly string[] {
  if (policy === '') return ['The policy will be removed, including the statements that deny access.'];
  return allowsEveryone(policy)
    ? ['This policy allows requests from anyone, also without an access key.']
    : [];
}

function exampleFor(bucket: string): string {
  return JSON.stringify(
    { Version: '2012-10-17', Statement: [publicReadStatement(bucket, 'public/')] },
    undefined,
    2,
  );
}
