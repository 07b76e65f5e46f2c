// Handles PutObject and UploadPart, which stream the request body to the store.

import { declaredReply } from '../declared-operation.ts';
import { readFields } from '../field-codec.ts';
import { invalidValue } from '../invalid-values.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { asksToSkipMd5 } from '../skip-md5.ts';
import { bodyFields } from '../upload.ts';

const WRITE_OFFSET = 'x-amz-write-offset-bytes';

export async function putObject(request: GatewayRequest): Promise<GatewayReply> {
  const fields = readFields(request, 'PutObject');
  // An empty header counts as absent, which here would replace the object.
  if (fields.WriteOffsetBytes === undefined && request.headers[WRITE_OFFSET] !== undefined)
    throw invalidValue(WRITE_OFFSET, '');
  const upload = request.upload();
  const parameters = Object.assign(fields, bodyFields(request.headers, upload));
  if (asksToSkipMd5(request.headers, upload.checksum)) Object.assign(parameters, { SkipMD5: true });
  const { result } = await request.call('PutObject', parameters, upload);
  const { status, headers } = declaredReply('PutObject', result);
  // AWS sends this header for appended objects only. It is sent here for every object.
  return { status, headers: { 'x-amz-object-size': String(upload.lengthBytes), ...headers } };
}

export async function uploadPart(request: GatewayRequest): Promise<GatewayReply> {
  const fields = readFields(request, 'UploadPart');
  const upload = request.upload();
  const parameters = Object.assign(fields, bodyFields(request.headers, upload));
  const { result } = await request.call('UploadPart', parameters, upload);
  return declaredReply('UploadPart', result);
}
