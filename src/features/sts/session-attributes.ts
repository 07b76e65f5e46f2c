// Checks the session tags and the source identity that a request or a web identity token asks for, and
// supplies them to the policies that decide about the request.
//
// Source: https://docs.aws.amazon.com/IAM/latest/UserGuide/id_session-tags.html.
//
// Invariants:
//   1. A session cannot change or drop its source identity or a transitive tag by assuming another role.
//   2. No message repeats a key or a value, because messages are logged.

import type { RequestValues } from '../../auth/policy/pattern.ts';
import { SET_SOURCE_IDENTITY, TAG_SESSION } from '../../auth/policy/trust-policy.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { isS3Error, S3Error, validationError } from '../../contracts/s3-errors.ts';
import {
  SESSION_NAME,
  SESSION_TAGS_MAX,
  sessionTagValue,
  type SessionAttributes,
  type SessionTag,
} from '../../contracts/sessions.ts';
import type { WebIdentity } from '../../contracts/web-identity.ts';
import { TAG_KEY_CHARACTERS_MAX, TAG_VALUE_CHARACTERS_MAX } from '../../base/core/limits.ts';
import { isTagText } from '../../s3/service/tagging/tags.ts';
import { isObject } from '../../contracts/stored-fields.ts';

/** Of all keys and values. The access keys and snapshot schedules of a session store its tags. */
const TAGS_CHARS_MAX = 4_096;
const SOURCE_IDENTITY = new RegExp(`^${SESSION_NAME}$`);
const REQUEST_TAG = 'aws:requesttag/';
const TAGS_CLAIM = 'https://aws.amazon.com/tags';
const FLAT_TAG_CLAIM = `${TAGS_CLAIM}/principal_tags/`;
const SOURCE_IDENTITY_CLAIM = 'https://aws.amazon.com/source_identity';

type Asked = Pick<RequestOf<'AssumeRole'>, 'Tags' | 'TransitiveTagKeys' | 'SourceIdentity'>;

/** `inherited` are the attributes of the session that makes the request. */
export function attributesOf(asked: Readonly<Asked>, inherited: SessionAttributes = {}): SessionAttributes {
  const sourceIdentity = inherited.sourceIdentity ?? asked.SourceIdentity;
  if ((asked.SourceIdentity ?? sourceIdentity) !== sourceIdentity)
    throw validationError('The source identity is already set for this assume role session.');
  const kept = (inherited.tags ?? []).filter(({ transitive }) => transitive === true);
  const added = tagsOf(asked);
  if (added.some(({ key }) => sessionTagValue(kept, key.toLowerCase()) !== undefined))
    throw invalidValue('A session tag conflicts with a transitive tag key from the calling session.');
  const tags = [...kept, ...added];
  const chars = tags.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  if (tags.length > SESSION_TAGS_MAX || chars > TAGS_CHARS_MAX)
    throw new S3Error(
      'PackedPolicyTooLarge',
      `A session has at most ${SESSION_TAGS_MAX} tags, with ${TAGS_CHARS_MAX} characters in all.`,
    );
  return { ...(tags.length > 0 && { tags }), ...(sourceIdentity !== undefined && { sourceIdentity }) };
}

function tagsOf({ Tags: tags = [], TransitiveTagKeys: transitiveKeys = [] }: Readonly<Asked>): SessionTag[] {
  const isValid = ({ Key, Value }: (typeof tags)[number]): boolean =>
    Key !== '' && isTagText(Key, TAG_KEY_CHARACTERS_MAX) && isTagText(Value, TAG_VALUE_CHARACTERS_MAX);
  if (!tags.every(isValid))
    throw validationError(
      `A session tag has a key of 1 to ${TAG_KEY_CHARACTERS_MAX} and a value of at most ${TAG_VALUE_CHARACTERS_MAX} letters, digits, spaces and _.:/=+-@.`,
    );
  const keys = tags.map(({ Key }) => Key.toLowerCase());
  if (new Set(keys).size < keys.length)
    throw invalidValue('Duplicate tag keys found. Please note that Tag keys are case insensitive.');
  if (keys.some((key) => key.startsWith('aws:'))) throw invalidValue('A tag key cannot begin with aws:.');
  const transitive = transitiveKeys.map((key) => key.toLowerCase());
  if (tags.length > 0 && !transitive.every((key) => keys.includes(key)))
    throw invalidValue('The specified transitive tag key must be included in the requested tags.');
  return tags.map(({ Key: key, Value: value }) => ({
    key,
    value,
    ...(transitive.includes(key.toLowerCase()) && { transitive: true }),
  }));
}

/** Reads AWS's claims, nested or flattened, for each action that `isUsed`. It only notes the other claims. */
export function attributesOfToken(
  { claims }: WebIdentity,
  isUsed: (action: string) => boolean,
): SessionAttributes {
  const source = isUsed(SET_SOURCE_IDENTITY) ? claims[SOURCE_IDENTITY_CLAIM] : undefined;
  if (source !== undefined && (typeof source !== 'string' || !SOURCE_IDENTITY.test(source)))
    throw invalidToken('The source identity must have 2 to 64 letters, digits and _+=,.@-.');
  const asked = {
    ...(isUsed(TAG_SESSION) && claimedTags(claims)),
    ...(source !== undefined && { SourceIdentity: source }),
  };
  const ignoresClaims = Object.keys(claims).some((name) =>
    name === SOURCE_IDENTITY_CLAIM
      ? source === undefined
      : name.startsWith(TAGS_CLAIM) && !isUsed(TAG_SESSION),
  );
  try {
    return { ...attributesOf(asked), ...(ignoresClaims && { ignoredClaims: true }) };
  } catch (error) {
    throw isS3Error(error) && error.code === 'ValidationError' ? invalidToken(error.message) : error;
  }
}

function claimedTags(claims: WebIdentity['claims']): Asked {
  const nested = onlyValue(claims[TAGS_CLAIM] ?? {});
  const tags = isObject(nested) ? (nested['principal_tags'] ?? {}) : undefined;
  if (!isObject(nested) || !isObject(tags))
    throw invalidToken(`The claim ${TAGS_CLAIM} and its principal_tags must be objects.`);
  const flattened = Object.entries(claims)
    .filter(([name]) => name.startsWith(FLAT_TAG_CLAIM))
    .map(([name, value]) => [name.slice(FLAT_TAG_CLAIM.length), value] as const);
  const transitive = [nested['transitive_tag_keys'] ?? [], claims[`${TAGS_CLAIM}/transitive_tag_keys`] ?? []];
  return {
    Tags: [...Object.entries(tags), ...flattened].map(([Key, value]) => ({ Key, Value: textOf(value) })),
    TransitiveTagKeys: transitive.flat().map(textOf),
  };
}

/** Providers wrap a claim in a list if it could have several values. */
function onlyValue(claim: unknown): unknown {
  return Array.isArray(claim) && claim.length === 1 ? claim[0] : claim;
}

function textOf(claim: unknown): string {
  const value = onlyValue(claim);
  if (typeof value === 'string') return value;
  throw invalidToken('Each session tag and transitive tag key of the token must be one string.');
}

/** The actions that a request needs in addition to its own, as AWS spells them. */
export function actionsFor({ tags, sourceIdentity }: SessionAttributes): readonly string[] {
  return [
    ...(tags === undefined ? [] : ['sts:TagSession']),
    ...(sourceIdentity === undefined ? [] : ['sts:SetSourceIdentity']),
  ];
}

/** Inherited tags count as requested, so that a trust policy limits every tag of the role's sessions. */
export function withAttributes(
  values: RequestValues,
  { tags = [], sourceIdentity }: SessionAttributes,
): RequestValues {
  return (name) => {
    if (name === 'sts:sourceidentity') return sourceIdentity;
    if (name === 'aws:tagkeys') return tags.map(({ key }) => key);
    if (name === 'sts:transitivetagkeys')
      return tags.filter(({ transitive }) => transitive === true).map(({ key }) => key);
    return name.startsWith(REQUEST_TAG)
      ? sessionTagValue(tags, name.slice(REQUEST_TAG.length))
      : values(name);
  };
}

function invalidValue(message: string): S3Error {
  return new S3Error('InvalidParameterValue', message);
}

function invalidToken(message: string): S3Error {
  return new S3Error('InvalidIdentityToken', message);
}
