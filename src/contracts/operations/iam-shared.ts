// What the declarations of the IAM operations have in common. Names and bounds are those of AWS.

import { operation } from '../declaration.ts';
import { IAM_NAME, IAM_TAGS_MAX } from '../iam.ts';
import type { S3ErrorCode } from '../s3-errors.ts';
import { flag, integer, list, object, text, type Members, type Shape } from '../shape.ts';

const PAGE_MAX = 1000;
const DOCUMENT_CHARACTERS_MAX = 131_072;
const TAG_TEXT = '^[\\p{L}\\p{Z}\\p{N}_.:/=+@-]*$';

export const iamName = (length: number, about: string): Shape<string> =>
  text([1, length], about, `^${IAM_NAME}$`);
export const arn = text([20, 2048]);
export const date = text(64, 'ISO 8601.');
export const path = text([1, 512], 'Always `/`.');
export const pathPrefix = text([1, 512], 'Every path is `/`, so another prefix matches nothing.').optional();
export const document = text([1, DOCUMENT_CHARACTERS_MAX], 'JSON.');
export const encodedDocument = text([1, DOCUMENT_CHARACTERS_MAX], 'JSON, percent-encoded.');
const policyName = iamName(128, 'The name of the inline policy.');

const tagKey = text([1, 128], undefined, TAG_TEXT);
export const tags = list(IAM_TAGS_MAX, object({ Key: tagKey, Value: text(256, undefined, TAG_TEXT) }));
export const tagKeys = list(IAM_TAGS_MAX, tagKey);

export const pageRequest = {
  Marker: text([1, 320], 'Marker of the previous page.').optional(),
  MaxItems: integer([1, PAGE_MAX], 'The most entries in the reply. Default: 100.').optional(),
};
export const pageReply = {
  IsTruncated: flag('There is another page.'),
  Marker: text([1, 320], 'Where the next page begins.').optional(),
};
export const page = <T>(item: Shape<T>): Shape<T[]> => list(PAGE_MAX, item);
export const alwaysEmpty = list(0, text(0), 'Always empty.');

const READ_ERRORS: readonly S3ErrorCode[] = ['InvalidInput', 'NoSuchEntity', 'ServiceUnavailable'];
const CHANGE_ERRORS: readonly S3ErrorCode[] = [
  ...READ_ERRORS,
  'InsufficientStorage',
  'InvalidRequest',
  'LimitExceeded',
  'UnmodifiableEntity',
];

export function iamRead<const Name extends string, Request extends Members, Reply extends Members>(
  name: Name,
  declaration: { readonly about: string; readonly request: Request; readonly reply: Reply },
) {
  return operation(name, { ...declaration, action: `iam:${name}`, kind: 'read', errors: READ_ERRORS });
}

/** Returns a function that declares changes. Its `errors` are those beside the errors of every change. */
function changesWith(traits: { readonly kind: 'change' | 'edit'; readonly withdrawsAccess?: true }) {
  return <const Name extends string, Request extends Members, Reply extends Members>(
    name: Name,
    declaration: { readonly about: string; readonly request: Request; readonly reply: Reply },
    ...errors: readonly S3ErrorCode[]
  ) =>
    operation(name, {
      ...declaration,
      ...traits,
      action: `iam:${name}`,
      errors: [...CHANGE_ERRORS, ...errors],
    });
}

export const iamChange = changesWith({ kind: 'change' });
export const iamEdit = changesWith({ kind: 'edit' });
/** The tags of users and roles count too, because conditions of policies read them. */
export const iamWithdrawal = changesWith({ kind: 'change', withdrawsAccess: true });

/** The operations that users and roles both have. `name` holds the member that names the user or role. */
export function policyAndTagOperations<Entity extends 'User' | 'Role', Name extends Members>(
  entity: Entity,
  name: Name,
) {
  const noun = entity.toLowerCase();
  return {
    putPolicy: iamWithdrawal(
      `Put${entity}Policy`,
      {
        about: `Adds or replaces an inline policy of a ${noun}. It applies on every node at once.`,
        request: { ...name, PolicyName: policyName, PolicyDocument: document },
        reply: {},
      },
      'MalformedPolicyDocument',
    ),
    getPolicy: iamRead(`Get${entity}Policy`, {
      about: `Returns an inline policy of a ${noun}.`,
      request: { ...name, PolicyName: policyName },
      reply: { ...name, PolicyName: policyName, PolicyDocument: encodedDocument },
    }),
    listPolicies: iamRead(`List${entity}Policies`, {
      about: `Lists the names of the inline policies of a ${noun}.`,
      request: { ...name, ...pageRequest },
      reply: { PolicyNames: page(policyName), ...pageReply },
    }),
    deletePolicy: iamWithdrawal(`Delete${entity}Policy`, {
      about: `Deletes an inline policy of a ${noun}.`,
      request: { ...name, PolicyName: policyName },
      reply: {},
    }),
    listAttachedPolicies: iamRead(`ListAttached${entity}Policies`, {
      about: 'Returns an empty list, because there are no managed policies.',
      request: { ...name, PathPrefix: pathPrefix, ...pageRequest },
      reply: { AttachedPolicies: alwaysEmpty, ...pageReply },
    }),
    tag: iamWithdrawal(`Tag${entity}`, {
      about: `Adds tags to a ${noun}, or replaces their values.`,
      request: { ...name, Tags: tags },
      reply: {},
    }),
    untag: iamWithdrawal(`Untag${entity}`, {
      about: `Removes tags from a ${noun}.`,
      request: { ...name, TagKeys: tagKeys },
      reply: {},
    }),
    listTags: iamRead(`List${entity}Tags`, {
      about: `Lists the tags of a ${noun}.`,
      request: { ...name, ...pageRequest },
      reply: { Tags: tags, ...pageReply },
    }),
  };
}
