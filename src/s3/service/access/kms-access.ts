// Authorizes the use of a KMS key. Keys have no policies, so the caller's account and identity decide.

import { authorize, denialOf } from '../../../auth/authorize.ts';
import type { KmsUse } from '../../../contracts/records.ts';
import { invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ServiceParts } from '../handler.ts';
import { accessDenied } from './access-denied.ts';
import { identityOf, isOfEveryAccount, valuesOf, whoIs } from './access.ts';

const ACCOUNT_OF_KEY = /^arn:aws:kms:[^:]*:(\d{12}):key\//;
/** An account's default KMS key. On AWS, its key policy lets every principal of the account use it. */
const USUAL_KEY = 'alias/aws/s3';

/** The error for an anonymous request that needs a KMS key. */
export function signatureRequiredError(): S3Error {
  return invalidArgument(
    'Requests specifying Server Side Encryption with AWS KMS managed keys require AWS Signature Version 4.',
    'Authorization',
    'null',
  );
}

export interface KmsAccessRequest {
  readonly action: `kms:${'Decrypt' | 'Encrypt' | 'GenerateDataKey' | 'ReEncryptFrom' | 'ReEncryptTo'}`;
  readonly use: Omit<KmsUse, 'generation'>;
  readonly object: { readonly bucketName: string; readonly key: string };
}

/** Throws unless the caller may use the KMS key. Only the key's own account can. */
export async function requireKmsKey(
  parts: ServiceParts,
  call: OperationCall,
  { action, use, object }: KmsAccessRequest,
): Promise<void> {
  const identity = await identityOf(parts, call.context);
  // Signature Version 2 is accepted here if it is enabled, because AWS CLI 1 and boto3 presign with it.
  if (identity === undefined) throw signatureRequiredError();
  const owner = ACCOUNT_OF_KEY.exec(use.key)?.[1];
  const isOwn = identity.caller.accountId === owner;
  if (!isOwn && !isOfEveryAccount(parts, call.context)) throw new S3Error('AccessDenied');
  if (identity.policies === undefined) return;
  const aliases = aliasesOf(parts, owner, use.key);
  const keyUse = { aliases, context: keyContextOf(use, object) };
  const values = valuesOf(parts, call, { identity, request: call.parameters, keyUse });
  const question = { action, ...whoIs(identity), resource: use.key, values };
  if (authorize(question) === 'allow') return;
  if (!aliases.includes(USUAL_KEY) || !denialOf(question).endsWith('-silent')) throw accessDenied(question);
}

function aliasesOf({ keyService }: ServiceParts, owner = '', key: string): readonly string[] {
  const alias = keyService.describe(owner, key).alias;
  return alias === '' ? [] : [alias];
}

/** The encryption context: the client's pairs plus the object's ARN, or the bucket's with a bucket key. */
function keyContextOf(
  { context, bucketKey }: KmsAccessRequest['use'],
  { bucketName, key }: KmsAccessRequest['object'],
): ReadonlyMap<string, string> {
  const arn = `arn:aws:s3:::${bucketName}${bucketKey === true ? '' : `/${key}`}`;
  const pairs = JSON.parse(Buffer.from(context ?? '', 'base64').toString() || '{}') as Record<string, string>;
  return new Map([...Object.entries(pairs), ['aws:s3:arn', arn]]);
}
