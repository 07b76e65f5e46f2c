// Handles DeleteObjects, which reports a separate outcome for each key.

import { operations, type ReplyOf } from '../../../contracts/operations.ts';
import { malformedXml } from '../../../contracts/s3-errors.ts';
import { LIST_KEYS_MAX } from '../../../base/core/limits.ts';
import { nextTurn } from '../../../base/platform/clock.ts';
import { readDeclared, renderMembers } from '../document-codec.ts';
import { readFields, replyHeaders } from '../field-codec.ts';
import { invalidValue } from '../invalid-values.ts';
import { isFromMinioSdk } from '../minio/extensions.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { checkKey } from '../request-target.ts';
import { document } from '../xml.ts';

const ENTRIES_PER_TURN = 100;

export async function deleteObjects(request: GatewayRequest): Promise<GatewayReply> {
  const fields = readFields(request, 'DeleteObjects');
  const root = await request.xml('DeleteObjects', 'Delete');
  const { Objects, Quiet = false } = readDeclared(root, 'DeleteObjects', 'Delete');
  if (Objects.length === 0 || Objects.length > LIST_KEYS_MAX)
    throw malformedXml(`List 1 to ${LIST_KEYS_MAX} objects.`);
  // An error for each such key would repeat it, and make the reply much longer than the request.
  for (const { Key } of Objects) checkKey(Key);
  for (const entry of Objects) {
    if (entry.VersionId !== '') continue;
    // An unset variable in a script must not select the current version. MinIO's SDKs write an absent id so.
    if (!request.minioDialect && !isFromMinioSdk(request.headers)) throw invalidValue('versionId', '');
    Reflect.deleteProperty(entry, 'VersionId');
  }
  const { result } = await request.call('DeleteObjects', { ...fields, Delete: { Objects, Quiet } });
  return replyOf(Quiet ? { Errors: result.Errors ?? [] } : result);
}

/** Escaping 1000 keys can take 100 ms, so other requests get a turn between batches. */
async function replyOf(result: ReplyOf<'DeleteObjects'>): Promise<GatewayReply> {
  const { members = {} } = operations.DeleteObjects.reply.parts;
  const batches: string[] = [];
  for (const list of ['Deleted', 'Errors'] as const) {
    const entries = result[list] ?? [];
    for (let at = 0; at < entries.length; at += ENTRIES_PER_TURN) {
      if (at > 0) await nextTurn();
      batches.push(renderMembers({ [list]: entries.slice(at, at + ENTRIES_PER_TURN) }, members));
    }
  }
  const headers = replyHeaders('DeleteObjects', result);
  return { status: 200, headers, xml: document('DeleteResult', ...batches) };
}
