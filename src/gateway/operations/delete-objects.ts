// Many deletions in one request, each with its own outcome.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { S3_ERRORS } from '../../contracts/s3-errors.ts';
import { LIST_KEYS_MAX } from '../../core/limits.ts';
import { declaredReply } from '../declared-operation.ts';
import { readDeclared } from '../document-codec.ts';
import { readFields } from '../field-codec.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { checkKey } from '../request-target.ts';
import { malformed } from '../xml.ts';

type Item = RequestOf<'DeleteObjects'>['Delete']['Objects'][number];
type Refusal = NonNullable<ReplyOf<'DeleteObjects'>['Errors']>[number];

export async function deleteObjects(request: GatewayRequest): Promise<GatewayReply> {
  const fields = readFields(request, 'DeleteObjects');
  const root = await request.xml('DeleteObjects', 'Delete');
  const { Objects: items, Quiet = false } = readDeclared(root, 'DeleteObjects', 'Delete');
  if (items.length === 0 || items.length > LIST_KEYS_MAX) throw malformed();
  const refusals = items.flatMap(refusalOf);
  const Objects = refusals.length === 0 ? items : items.filter((item) => refusalOf(item).length === 0);
  if (Objects.length === 0) return declaredReply('DeleteObjects', { Errors: refusals });
  const { result } = await request.call('DeleteObjects', { ...fields, Delete: { Objects, Quiet } });
  const Errors = [...refusals, ...(result.Errors ?? [])];
  return declaredReply('DeleteObjects', Quiet ? { Errors } : { ...result, Errors });
}

/** What is wrong with one item; the others are deleted all the same. */
function refusalOf({ Key }: Item): readonly Refusal[] {
  try {
    checkKey(Key);
    return [];
  } catch {
    return [{ Key, Code: 'KeyTooLongError', Message: S3_ERRORS.KeyTooLongError.message }];
  }
}
