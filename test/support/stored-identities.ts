// Resolves the stored policy of a key, a user or a role as a node does, and authorizes requests with it.

import { AccessKeys } from '../../src/auth/access-keys.ts';
import { authorize } from '../../src/auth/authorize.ts';
import { compileBucketAccess } from '../../src/auth/bucket-access.ts';
import { ANONYMOUS } from '../../src/auth/policy/principal.ts';
import { roleIdentity } from '../../src/auth/sessions/role-identity.ts';
import { requestValuesOf } from '../../src/s3/service/access/request-values.ts';

export const ACCOUNT = '111111111111';
const logger = {
  error(message, { error }) {
    throw new Error(message, { cause: error });
  },
};

/** `fields` replace those of the record of the key `ann`. */
export function identityOfKey(fields) {
  const record = { v: 1, id: 'ann', account: ACCOUNT, name: 'ann', secret: '', created: '', ...fields };
  const keys = new AccessKeys({
    records: { find: () => record },
    cipher: { decrypt: () => 'secret' },
    logger,
  });
  return keys.identityOf(record.account, `arn:aws:iam::${record.account}:user/${record.id}`);
}

/** `session` has the fields of an `AssumedRole`, such as a session policy or tags. */
export function identityOfRole(fields, session = {}) {
  const role = { name: 'job', id: 'job', generation: 0 };
  return roleIdentity(
    { account: ACCOUNT, ...role, ...fields },
    { ...role, sessionName: 'run', ...session },
    logger,
  );
}

/** The request is for a bucket of `ACCOUNT`. It is anonymous without `identity`. */
export function accessRequestOf(identity, request, access = compileBucketAccess(request.bucket, {})) {
  const { action, key, address, referer, isSecure, prefix } = request;
  const bucket = { name: request.bucket, account: ACCOUNT, public: false };
  const context = { origin: { sourceIp: address, referer, secure: isSecure } };
  return {
    action,
    caller: identity?.caller ?? ANONYMOUS,
    identity: identity?.policies,
    bucket,
    access,
    key,
    object: {},
    values: requestValuesOf({
      context,
      operation: '',
      request: { Prefix: prefix },
      identity,
      bucket,
      region: '',
      nowMs: 0,
    }),
  };
}

export const isAllowed = (...given) => authorize(accessRequestOf(...given)) === 'allow';
