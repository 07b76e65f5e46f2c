// Handles RenameObject.

import { percentEncoded } from '../../../base/core/text.ts';
import { isMountpoint } from '../../../contracts/mountpoint.ts';
import { declaredReply } from '../declared-operation.ts';
import { readFields } from '../field-codec.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { checkKey } from '../request-target.ts';

export async function renameObject(request: GatewayRequest): Promise<GatewayReply> {
  const fields = readFields(request, 'RenameObject');
  const RenameSource = isMountpoint(request.headers['user-agent'])
    ? sourceOfKey(request.bucket, fields.RenameSource)
    : fields.RenameSource;
  const { result } = await request.call('RenameObject', { ...fields, RenameSource });
  return declaredReply('RenameObject', result);
}

/** Mountpoint sends the key without the bucket and without encoding. Messages use the encoded form. */
function sourceOfKey(bucket: string, key: string): string {
  checkKey(key);
  return `${bucket}/${percentEncoded(key)}`;
}
