// Rewrites a bucket policy of MinIO where the same text would decide differently here.
//
// MinIO applies a bucket policy to anonymous requests only, and has no separate permission for the versions
// of an object. Unchanged, a Deny of s3:GetObject would stop its users, but not an anonymous request
// with `?versionId=null`.
//
// Invariant: the result allows no request that MinIO refuses.

import { isDeepStrictEqual } from 'node:util';
import { matchesWildcard } from '../../../../base/core/wildcard.ts';
import { namesMinioAction } from './identities/resolve-statements.ts';
import {
  isDeny,
  isObject,
  namesCaller,
  statementsOf,
  withStatements,
  type Statement,
} from './portable-policy.ts';

/** Each action of MinIO, with the one that a request for a version needs here. */
const VERSION_ACTIONS = {
  GetObject: 'GetObjectVersion',
  DeleteObject: 'DeleteObjectVersion',
  GetObjectTagging: 'GetObjectVersionTagging',
  PutObjectTagging: 'PutObjectVersionTagging',
  DeleteObjectTagging: 'DeleteObjectVersionTagging',
};

/** Undefined if no statement remains. */
export function withMinioMeaning(text: string): string | undefined {
  const written = statementsOf(text);
  // The Allow statements are limited too, or a signature of any account would get around the Deny.
  const isLimited = written.some((one) => isDeny(one) && !namesCaller(one));
  const statements = written
    .flatMap(withVersionActions)
    .map((one) => (isLimited && !namesCaller(one) ? forAnonymous(one) : one));
  return isDeepStrictEqual(statements, written) ? text : withStatements(text, statements);
}

/** Widens a Deny, or narrows an Allow. Returns nothing if no action of an Allow remains. */
function withVersionActions(statement: Statement): readonly Statement[] {
  const field = statement['NotAction'] === undefined ? 'Action' : 'NotAction';
  const patterns = [statement[field]].flat().filter((one) => typeof one === 'string');
  const misjudged = misjudgedActions(patterns, field === 'NotAction', isDeny(statement));
  if (misjudged.length === 0) return [statement];
  if (isDeny(statement) === (field === 'Action'))
    return [{ ...statement, [field]: [...patterns, ...misjudged] }];
  const kept = patterns.filter((pattern) => !misjudged.some((action) => matchesWildcard(pattern, action)));
  if (kept.length > 0) return [{ ...statement, [field]: kept }];
  return isDeny(statement) ? [{ ...statement, NotAction: undefined, Action: ['s3:*'] }] : [];
}

/** The actions that a Deny covers only at MinIO, or an Allow only here. */
function misjudgedActions(patterns: readonly string[], isInverted: boolean, denies: boolean): string[] {
  const lists = isInverted ? { actions: [], notActions: patterns } : { actions: patterns, notActions: [] };
  const isCoveredHere = (action: string): boolean =>
    patterns.some((pattern) => matchesWildcard(pattern, action)) !== isInverted;
  return Object.entries(VERSION_ACTIONS)
    .filter(([theirs]) => namesMinioAction(lists, theirs) === denies)
    .flatMap((names) => names.map((name) => `s3:${name}`))
    .filter((action) => isCoveredHere(action) !== denies);
}

function forAnonymous(statement: Statement): Statement {
  const operators = isObject(statement['Condition']) ? statement['Condition'] : {};
  const equal = isObject(operators['StringEquals']) ? operators['StringEquals'] : {};
  const StringEquals = { ...equal, 'aws:PrincipalType': 'Anonymous' };
  return { ...statement, Condition: { ...operators, StringEquals } };
}
