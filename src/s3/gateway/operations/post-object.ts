// Handles PostObject: a browser upload, whose form contains a signed policy and the file.

import {
  checkFileLength,
  checkPostPolicy,
  parsePostPolicy,
  type PostPolicy,
} from '../../../auth/post-policy.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import { invalidArgument, invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import { CHECKSUM_KINDS } from '../checksum-headers.ts';
import { readDeclared } from '../document-codec.ts';
import { readFields, replyHeaders } from '../field-codec.ts';
import { receivedText } from '../header-text.ts';
import { refuseMinioFields } from '../minio/refusals.ts';
import { boundaryOf, fileOf, readFormHead, type FormHead } from '../multipart-form.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { checkKey } from '../request-target.ts';
import { bodyFields, describeFormFile, requestLength } from '../upload.ts';
import { parseXml } from '../xml-parser.ts';
import { element, leaf } from '../xml.ts';
import { urlEncoded } from './listings.ts';
import { FORM_FILE_BUFFER_BYTES_MAX } from '../../../base/core/limits.ts';

type Fields = ReadonlyMap<string, string>;

/** Fields whose header has another name. */
const HEADER_OF_FIELD: ReadonlyMap<string, string> = new Map([['acl', 'x-amz-acl']]);

/** AWS's message. */
const EMPTY_POLICY = "Invalid Policy: Expecting '{' but found End-of-Input";

export async function postObject(request: GatewayRequest): Promise<GatewayReply> {
  const boundary = boundaryOf(request.headers['content-type']);
  const lengthBytes = requestLength(request.headers);
  if (!request.isAnonymous) {
    throw invalidRequest('The signature of a POST must be in its form.');
  }
  const source = request.bytes[Symbol.asyncIterator]();
  const form = await readFormHead(source, boundary);
  refuseMinioFields(form.fields);
  const fields = textFields(form, request.bucket);
  const { signed, policy } = await authorized(request.markedAs('isForm'), fields);
  const headers = formHeaders(form.fields);
  const members = { ...readFields(signed, 'PutObject', headers), Key: fields.get('key') ?? '' };
  // A short file is read whole, before the store admits the upload.
  if (policy === undefined) await signed.admitAnonymous('PutObject');
  await signed.reserve(Math.min(lengthBytes, FORM_FILE_BUFFER_BYTES_MAX));
  const file = await fileOf(form, source, boundary, lengthBytes);
  if (policy !== undefined) checkFileLength(policy, file.lengthBytes);
  const upload = describeFormFile(headers, file);
  const { result } = await signed.call(
    'PutObject',
    { ...members, ...namedAlgorithm(fields), ...bodyFields(headers, upload) },
    upload,
  );
  return formReply(request, fields, result.ETag, replyHeaders('PutObject', result));
}

/** A form that names an algorithm and sends no checksum gets one computed. */
function namedAlgorithm(fields: Fields): Pick<RequestOf<'PutObject'>, 'ChecksumAlgorithm'> {
  const named = fields.get('x-amz-checksum-algorithm')?.toUpperCase();
  const kind = CHECKSUM_KINDS.find(({ name }) => name === named);
  return kind === undefined ? {} : { ChecksumAlgorithm: kind.name };
}

/** The fields as text, with the bucket among them and the file's name put into the key. */
function textFields(form: FormHead, bucket: string): Fields {
  const fields = new Map<string, string>();
  for (const [name, value] of form.fields) fields.set(name, receivedText(value));
  const key = fields.get('key') ?? '';
  if (key === '') {
    throw missingField('key');
  }
  // Some browsers send a whole path.
  const fileName = receivedText(form.fileName).replace(/^.*[/\\]/s, '');
  fields.set(
    'key',
    key.replaceAll('${filename}', () => fileName),
  );
  fields.set('bucket', bucket);
  checkKey(fields.get('key') ?? '');
  return fields;
}

function missingField(name: string): S3Error {
  const words = `Bucket POST must contain a field named '${name}'.  If it is specified, please check the order of the fields.`;
  return invalidArgument(words, name, '');
}

/** Checks the form against its policy, and returns the request with the policy's signer as the caller. */
async function authorized(
  request: GatewayRequest,
  fields: Fields,
): Promise<{ signed: GatewayRequest; policy?: PostPolicy }> {
  const encoded = fields.get('policy');
  if (encoded === '') throw new S3Error('InvalidPolicyDocument', EMPTY_POLICY);
  if (encoded === undefined) {
    // A form without a signature is an anonymous request.
    if (!fields.has('x-amz-signature') && !fields.has('signature')) return { signed: request };
    throw missingField('policy');
  }
  const signed = await request.signedByForm(fields);
  const policy = parsePostPolicy(encoded, request.minioDialect);
  checkPostPolicy(policy, fields, request.nowMs - request.heldMs);
  return { signed, policy };
}

/** The fields as the headers that a PUT would have. */
function formHeaders(fields: Fields): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [name, value] of fields) headers[HEADER_OF_FIELD.get(name) ?? name] = value;
  const tags = receivedText(fields.get('tagging') ?? '');
  if (tags.trim() !== '') headers['x-amz-tagging'] = taggingText(tags);
  return headers;
}

/** A form sends its tags as an XML document. */
function taggingText(text: string): string {
  const { TagSet: tags } = readDeclared(parseXml(text, 'Tagging'), 'PutObjectTagging', 'Tagging');
  return tags.map(({ Key, Value }) => `${encodeURIComponent(Key)}=${encodeURIComponent(Value)}`).join('&');
}

/** Builds the reply that the form requested: a redirect, a specific status, or 204. */
function formReply(
  request: GatewayRequest,
  fields: Fields,
  etag: string,
  stored: Record<string, string>,
): GatewayReply {
  const key = fields.get('key') ?? '';
  const location = `${request.url.replace(/\/$/, '')}/${urlEncoded(key)}`;
  const headers = { ...stored, Location: location };
  const redirect = redirectTo(fields, { bucket: request.bucket, key, etag });
  if (redirect !== undefined) return { status: 303, headers: { ...headers, Location: redirect } };
  const status = fields.get('success_action_status');
  if (status === '200') return { status: 200, headers };
  if (status !== '201') return { status: 204, headers };
  const content = [
    leaf('Location', location),
    leaf('Bucket', request.bucket),
    leaf('Key', key),
    leaf('ETag', etag),
  ];
  return {
    status: 201,
    headers,
    xml: `<?xml version="1.0" encoding="UTF-8"?>\n${element('PostResponse', ...content)}`,
  };
}

/** Like S3, ignores a redirect that is not a valid URL. */
function redirectTo(
  fields: Fields,
  stored: Readonly<Record<'bucket' | 'key' | 'etag', string>>,
): string | undefined {
  const wanted = fields.get('success_action_redirect') ?? fields.get('redirect');
  if (wanted === undefined || !/^https?:/i.test(wanted) || !URL.canParse(wanted)) return undefined;
  const url = new URL(wanted);
  for (const name of ['bucket', 'key', 'etag'] as const) url.searchParams.append(name, stored[name]);
  return url.toString();
}
