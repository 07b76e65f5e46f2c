// Reads and validates the archive of `mc admin cluster iam export`. Fields and entries that it does not need
// are ignored. Go writes an empty list or map as null.

import { IMPORTED_USERS_MAX } from '../../../../../contracts/accounts.ts';
import {
  anyFields,
  fields,
  is,
  isObject,
  list,
  mapOf,
  oneOf,
  text,
  that,
  type Check,
  type TypeOf,
} from '../../../../../contracts/stored-fields.ts';
import { ARCHIVE_BYTES_MAX, ArchiveTooLarge, fileCounter } from './archive-limits.ts';
import { isPlainName, membersOf, quoted } from './archived-json.ts';
import { ArchiveProblem, openZip } from './zip-archive.ts';
import { zonedTimeMs } from '../../../../../base/core/time-text.ts';

/** The first release that exports all that decides the rights of a service account. */
export const FIRST_COMPLETE_RELEASE = 'RELEASE.2024-09-22T00-33-43Z';
const FOLDER = 'iam-assets/';
/** MinIO's own minimum. */
const SECRET_BYTES_MIN = 8;

type Many<T> = T | readonly T[] | null;

function orNull<T>(check: Check<T>): Check<T | null> {
  return (value) => (value === null ? undefined : check(value));
}

/** One value or a list of them. */
function many<T>(check: Check<T>): Check<Many<T>> {
  return orNull((value) => (Array.isArray(value) ? list(check)(value) : check(value)));
}

export function allOf<T>(value: Many<T> | undefined): readonly T[] {
  return value === undefined || value === null ? [] : ([value].flat() as T[]);
}

const name = that(text, isPlainName);
const secretKey = that(text, (secret) => Buffer.byteLength(secret) >= SECRET_BYTES_MIN);
const time = that(text, (value) => !Number.isNaN(zonedTimeMs(value)));
const scalar: Check<string | number | boolean> = is((value) => typeof value !== 'object');

const STATEMENT_FIELDS = {
  Sid: text,
  Action: many(text),
  NotAction: many(text),
  Resource: many(text),
  NotResource: many(text),
  Condition: orNull(mapOf(mapOf(many(scalar)))),
};
export const STATEMENT_FIELD_NAMES = ['Effect', ...Object.keys(STATEMENT_FIELDS)];
// An unknown field may restrict the statement. It passes here, and `resolveStatement` decides about it.
const statement = fields({ Effect: oneOf('Allow', 'Deny') }, STATEMENT_FIELDS);
const policy = fields({ Statement: many(statement) }, { Version: text, ID: text });
const user = fields({ secretKey, status: oneOf('enabled', 'disabled') }, {});
const group = fields({ status: oneOf('enabled', 'disabled'), members: orNull(list(name)) }, {});
/** The names of policies, separated by commas. */
const mapping = fields({ policy: that(text, (names) => names.split(',').every(isPlainName)) }, {});
const completeAccount = that(
  fields(
    {
      parent: name,
      accessKey: name,
      secretKey,
      status: oneOf('on', 'off', 'enabled', 'disabled'),
      claims: anyFields,
      sessionPolicy: orNull(policy),
    },
    { groups: orNull(list(name)), expiration: orNull(time) },
  ),
  ({ claims, sessionPolicy, parent }) =>
    claims['parent'] === parent &&
    claims['sa-policy'] === (sessionPolicy === null ? 'inherited-policy' : 'embedded-policy'),
);
/** Throws ArchiveTooOld. Without the claims, the key of an OpenID Connect user looks like any other. */
const serviceAccount: typeof completeAccount = (value) => {
  if (isObject(value) && value['claims'] === null) throw new ArchiveTooOld('claims');
  return completeAccount(value);
};

export class ArchiveTooOld extends ArchiveProblem {
  constructor(missing: string) {
    super(`this release of MinIO exports service accounts without their ${missing}`);
  }
}

export const MINIO_STATEMENT = statement;
export type MinioStatement = TypeOf<typeof statement>;
export type MinioPolicy = TypeOf<typeof policy>;
export type ServiceAccount = TypeOf<typeof serviceAccount>;
type Named<C> = ReadonlyMap<string, TypeOf<C>>;

export interface MinioExport {
  readonly policies: Named<typeof policy>;
  readonly users: Named<typeof user>;
  readonly groups: Named<typeof group>;
  readonly serviceAccounts: Named<typeof serviceAccount>;
  readonly userPolicies: Named<typeof mapping>;
  readonly groupPolicies: Named<typeof mapping>;
  /** Of the users of LDAP and OpenID Connect. */
  readonly externalPolicies: Named<typeof mapping>;
}

/** Throws ArchiveProblem. */
export function readExport(archive: Buffer): MinioExport {
  const entryNamed = openZip(archive, ARCHIVE_BYTES_MAX);
  const count = fileCounter();
  const read = <T>(file: string, check: Check<T>): ReadonlyMap<string, T> => {
    const bytes = entryNamed(FOLDER + file);
    if (bytes === undefined) throw new ArchiveProblem(`it has no ${FOLDER}${file}`);
    count(bytes);
    return membersOf(file, bytes, check);
  };
  const found = {
    policies: read('policies.json', policy),
    users: read('users.json', user),
    groups: read('groups.json', group),
    serviceAccounts: read('svcaccts.json', serviceAccount),
    userPolicies: read('user_mappings.json', mapping),
    groupPolicies: read('group_mappings.json', mapping),
    externalPolicies: read('stsuser_mappings.json', mapping),
  };
  requireDistinctKeys(found);
  return found;
}

function requireDistinctKeys({ users, serviceAccounts }: MinioExport): void {
  if (users.size + serviceAccounts.size > IMPORTED_USERS_MAX)
    throw new ArchiveTooLarge(`it has more than ${IMPORTED_USERS_MAX} users and service accounts`);
  for (const [id, { accessKey }] of serviceAccounts) {
    if (users.has(id)) throw new ArchiveProblem(`${quoted(id)} is both a user and a service account`);
    if (accessKey !== id) throw new ArchiveProblem(`the service account ${quoted(id)} has two ids`);
  }
}
