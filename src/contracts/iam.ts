// Declares what a role, a user or an OIDC provider stores if a tenant created it through the IAM API, and the
// records of when access keys were last used. A record without the field `iam` belongs to the operators.

import { hash } from 'node:crypto';
import { count, fields, list, mapOf, oneOf, text, type TypeOf } from './stored-fields.ts';

/** The pattern of AWS for the names of users and policies, without a length. */
export const IAM_NAME = '[A-Za-z0-9_+=,.@-]+';
/** As at AWS, its only control characters are tabs and line breaks. */
export const ROLE_DESCRIPTION = '^[^\\u0000-\\u0008\\u000b\\u000c\\u000e-\\u001f\\u007f]*$';
export const IAM_TAGS_MAX = 50;
export const CLIENT_IDS_MAX = 100;
/** It has a space, so it does not begin the id of a key. */
const IMPORT_CREATOR = 'import ';

const common = {
  /** The id of the access key that created it, or the command that did. */
  createdBy: text,
  tags: list(fields({ Key: text, Value: text }, {})),
};

/** Of a role or a user. The `policy` of its record is the sum of `policies`. */
export const iamIdentityFields = fields(
  { ...common, policies: list(fields({ name: text, document: text }, {})) },
  {},
);
export type IamIdentity = TypeOf<typeof iamIdentityFields>;
export type IamTag = IamIdentity['tags'][number];

/** Thumbprints are only returned. The certificate of the provider needs a trusted CA. */
export const iamProviderFields = fields({ ...common, thumbprints: list(text) }, {});

/**
 * A user is stored like a first key that was deleted: a record that holds the policy of the user's keys. Its
 * id depends only on the account and the name, so two users of one name cannot be created concurrently.
 */
export function userRecordId(account: string, name: string): string {
  return idOf(`${account}/${name.toLowerCase()}`);
}

/** The `createdBy` of the user that `predastore import --iam` creates for an access key of MinIO. */
export function importCreatorOf(accessKeyId: string): string {
  return IMPORT_CREATOR + accessKeyId;
}

/** The inverse of `importCreatorOf`. Undefined for every record but that of an imported user. */
export function importedKeyOf(record: { readonly iam?: IamIdentity } | undefined): string | undefined {
  const creator = record?.iam?.createdBy;
  return creator?.startsWith(IMPORT_CREATOR) === true ? creator.slice(IMPORT_CREATOR.length) : undefined;
}

/** The name of the inline policy that `predastore user add` writes. */
export const USER_POLICY_NAME = 'predastore-user-add';

/** The `UserId` and `aws:userid` of a user. A later user of the same name has another. */
export function userIdOf({ id, created }: { readonly id: string; readonly created: string }): string {
  return idOf(`${id}/${created}`);
}

function idOf(source: string): string {
  return `PDSU${hash('sha256', source, 'hex').slice(0, 32).toUpperCase()}`;
}

export const keyUseFields = fields({ atMs: count, service: oneOf('s3', 'sts', 'iam') }, {});
export type KeyUse = TypeOf<typeof keyUseFields>;

/** The last uses of the access keys of one group, by their ids. */
export const keyUsesFields = fields({ uses: mapOf(keyUseFields) }, {});

/** One of 256 groups. Their number limits both the size of a record and the writes of a node. */
export function keyUseGroupOf(accessKeyId: string): string {
  return hash('sha256', accessKeyId, 'hex').slice(0, 2);
}
