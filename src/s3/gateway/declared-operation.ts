// The generic handler for operations that their declaration describes completely. The declaration maps each
// member to HTTP, and the service implements the behavior.
//
// Operations with their own HTTP rules (bodies, browser forms, listings) have handlers in operations/, which
// use the same codecs.

import { operations, type OperationName } from '../../contracts/operations.ts';
import { malformedXml, S3Error } from '../../contracts/s3-errors.ts';
import type { AnyShape, Members } from '../../contracts/shape.ts';
import { readElement, readXml, renderMembers } from './document-codec.ts';
import { readFields, replyHeaders } from './field-codec.ts';
import { minioReply } from './minio/replies.ts';
import type { GatewayReply, GatewayRequest, Handler } from './operation.ts';
import { document } from './xml.ts';

export function declaredHandler(name: OperationName): Handler {
  const documents = Object.entries(operations[name].request.parts.members ?? {}).flatMap(([member, shape]) =>
    shape.place.document === undefined ? [] : [{ member, root: shape.place.document, shape }],
  );
  return async (request) => {
    const parameters: Record<string, unknown> = { ...readFields(request, name) };
    for (const { member, root, shape } of documents) {
      const value = await readDocument(request, name, root, shape);
      if (value !== undefined) parameters[member] = value;
    }
    // The client validates the parameters against the shape that was used to read them.
    const { result } = await request.call(name, parameters);
    const reply = declaredReply(name, result);
    return request.minioDialect ? minioReply(name, reply) : reply;
  };
}

async function readDocument(
  request: GatewayRequest,
  name: OperationName,
  root: string,
  shape: AnyShape,
): Promise<unknown> {
  const { limitBytes, whenMissing } = shape.place;
  const parsed = await request.xml(name, root, { limitBytes });
  if (parsed !== undefined) return readXml(parsed, (source) => readElement(source, shape));
  if (!shape.needed && whenMissing === undefined) return undefined;
  // S3 reports a missing bucket before a missing document.
  await request.call('HeadBucket', readFields(request, 'HeadBucket'));
  throw whenMissing === undefined
    ? new S3Error('MissingRequestBodyError')
    : malformedXml(`Send a ${root} document as the body.`);
}

/** A reply as its operation declares it: status, headers, document. */
export function declaredReply(name: OperationName, result: object): GatewayReply {
  const { status, reply, replyDocument } = operations[name];
  const xml = documentOf(result, reply.parts.members ?? {}, replyDocument);
  return { status, headers: replyHeaders(name, result), ...(xml !== undefined && { xml }) };
}

/** In some replies one member is the document. In others the whole reply is. */
function documentOf(result: object, members: Members, root: string | undefined): string | undefined {
  if (root !== undefined) return document(root, renderMembers(result, members));
  for (const [name, { place, parts }] of Object.entries(members)) {
    if (place.document === undefined) continue;
    const content = (result as Readonly<Record<string, object>>)[name] ?? {};
    return document(place.document, renderMembers(content, parts.members ?? {}));
  }
  return undefined;
}
