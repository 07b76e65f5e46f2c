// Reads the document in the body of a request.
//
// Invariants:
//  1. XML is refused at the first excess that is found, without waiting for the rest of the body.
//  2. No step works on much more than a slice before the event loop gets a turn.
//  3. Nothing is returned before the digests of the whole body are verified.

import type { IncomingMessage } from 'node:http';
import type { DocumentLimits } from '../../contracts/document-limits.ts';
import { isOperationName, operations } from '../../contracts/operations.ts';
import { S3Error, type S3ErrorCode } from '../../contracts/s3-errors.ts';
import { collect, type DigestClaim, type IncomingBody } from '../../base/core/body.ts';
import { DigestMismatchError } from '../../base/core/errors.ts';
import { UNREAD_BODY_KEEP_ALIVE_BYTES_MAX } from '../../base/core/limits.ts';
import { decodeText } from '../../base/core/text.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import { createDigest } from '../../base/platform/digests.ts';
import { SecuredSocket } from '../../base/platform/secured-socket.ts';
import { OTHER_ROOTS, rewriteMinioDocument } from './minio/documents.ts';
import { TEXT_LENGTH_MAX, tooLarge, XmlParser } from './xml-parser.ts';
import type { XmlElement } from './xml.ts';

const TAG_START = 0x3c;

/** `malformed` is the error for bytes that are not UTF-8. */
export async function readText(body: IncomingBody, malformed: S3ErrorCode): Promise<string> {
  const bytes = await collect(body.bytes, body.lengthBytes);
  await verify([bytes], body.claims());
  return textOf(bytes, malformed);
}

/** Resolves with the root, or with undefined if the body is blank. */
export async function readXmlBody(
  body: IncomingBody,
  rootName: string,
  limits: DocumentLimits,
  minioDialect = false,
): Promise<XmlElement | undefined> {
  const parser = new XmlParser(limits);
  const slices: Buffer[] = [];
  let items = 0;
  // The first slice shows what the document is a list of. Counting those items is far cheaper than parsing
  // them, so the other slices wait until the list is known to be short enough.
  const last = await sliceAtTags(body.bytes, (slice) => {
    if (slices.push(slice) === 1) parser.push(textOf(slice, 'MalformedXML'));
    items += occurrences(slice, `</${parser.lastItemName}>`);
    if (items > limits.children) throw tooLarge('has too many elements');
  });
  for (const slice of slices.slice(1)) {
    await nextTurn();
    parser.push(textOf(slice, 'MalformedXML'));
  }
  // Most documents are only this last slice. Corruption in transit is then BadDigest, which clients retry.
  await verify([...slices, last], body.claims());
  const otherName = minioDialect ? OTHER_ROOTS.get(rootName) : undefined;
  const root = parser.finish(textOf(last, 'MalformedXML'), rootName, otherName);
  await decodeAhead(parser.escaped);
  if (minioDialect && root !== undefined) rewriteMinioDocument(root, rootName);
  if (slices.length > 0) await nextTurn();
  return root;
}

/** Cuts a body into slices that end before a `<`. Resolves with the last one; `take` gets all others. */
async function sliceAtTags(
  chunks: AsyncIterable<Uint8Array>,
  take: (slice: Buffer) => void,
): Promise<Buffer> {
  let pending: Uint8Array[] = [];
  let pendingBytes = 0;
  for await (const chunk of chunks) {
    pending.push(chunk);
    pendingBytes += chunk.length;
    if (pendingBytes <= TEXT_LENGTH_MAX) continue;
    let bytes = Buffer.concat(pending);
    while (bytes.length > TEXT_LENGTH_MAX) {
      const end = bytes.lastIndexOf(TAG_START, TEXT_LENGTH_MAX);
      if (end <= 0) throw tooLarge('has a text that is too long');
      take(bytes.subarray(0, end));
      bytes = bytes.subarray(end);
    }
    [pending, pendingBytes] = [[bytes], bytes.length];
  }
  return Buffer.concat(pending);
}

function occurrences(slice: Buffer, tag: string): number {
  const wanted = Buffer.from(tag);
  let count = 0;
  for (let at = slice.indexOf(wanted); at >= 0; at = slice.indexOf(wanted, at + wanted.length)) count += 1;
  return count;
}

/** Elements keep their decoded text, so that reading them later is quick. */
async function decodeAhead(elements: readonly XmlElement[]): Promise<void> {
  let characters = 0;
  for (const element of elements) {
    characters += element.peekText().length;
    if (characters * '&amp;'.length < TEXT_LENGTH_MAX) continue;
    characters = 0;
    await nextTurn();
  }
}

function textOf(bytes: Uint8Array, malformed: S3ErrorCode): string {
  const text = decodeText(bytes);
  if (text === undefined) throw new S3Error(malformed, 'This document is not UTF-8 text.');
  return text;
}

/** The gateway reads documents itself; bodies of objects are checked where they are stored. */
async function verify(slices: readonly Uint8Array[], claims: readonly DigestClaim[]): Promise<void> {
  for (const claim of claims) {
    const digest = await createDigest(claim.algorithm);
    for (const [at, slice] of slices.entries()) {
      if (at > 0) await nextTurn();
      digest.update(slice);
    }
    const actual = digest.finish();
    if (actual.equals(claim.digest)) continue;
    const code = claim.signedPayload === true ? 'body-sha256-mismatch' : 'body-digest-mismatch';
    const { algorithm, digest: claimed, ofChecksum = false } = claim;
    throw new DigestMismatchError(code, { algorithm, claimed, actual, ofChecksum });
  }
}

/**
 * Closes the connection of a request that was refused inside a long document, instead of draining it on this
 * thread at some 3 ms for each MB. The native core discards the rest by itself, so the client still gets the
 * reply.
 */
export function withoutDraining(error: S3Error, request: IncomingMessage, operation: string): S3Error {
  const isLong = Number(request.headers['content-length']) > UNREAD_BODY_KEEP_ALIVE_BYTES_MAX;
  if (!isLong || request.complete || !(request.socket instanceof SecuredSocket)) return error;
  // The core waits only two seconds, which may be too short for a client that is sending an object.
  if (!isOperationName(operation) || operations[operation].takesBody) return error;
  const headers = { ...error.headers, Connection: 'close' };
  return new S3Error(error.code, error.message, { fields: error.fields, headers }, error);
}
