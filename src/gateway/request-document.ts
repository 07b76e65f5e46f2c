// Reads the document in the body of a request.
//
// Invariants:
//  1. XML is parsed as it arrives, so a document is refused at its first excess and the rest is never looked at.
//  2. No step works on much more than a slice before the event loop gets a turn.
//  3. Nothing is returned before the digests of the whole body are verified.

import type { DocumentLimits } from '../contracts/document-limits.ts';
import { S3Error, type S3ErrorCode } from '../contracts/s3-errors.ts';
import { collect, type DigestClaim, type IncomingBody } from '../core/body.ts';
import { DigestMismatchError } from '../core/errors.ts';
import { decodeText } from '../core/text.ts';
import { nextTurn } from '../platform/clock.ts';
import { createDigest } from '../platform/digests.ts';
import { tooLarge, XmlParser } from './xml-parser.ts';
import type { XmlElement } from './xml.ts';

/** Also the longest text or comment: a key of 16,384 escaped characters, which gets its own error, is shorter. */
const SLICE_BYTES = 128 * 1024;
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
): Promise<XmlElement | undefined> {
  const parser = new XmlParser(limits);
  const slices: Buffer[] = [];
  let pending: Uint8Array[] = [];
  let pendingBytes = 0;
  let comment = '';
  for await (const chunk of body.bytes) {
    pending.push(chunk);
    pendingBytes += chunk.length;
    if (pendingBytes <= SLICE_BYTES) continue;
    let bytes = Buffer.concat(pending);
    while (bytes.length > SLICE_BYTES) {
      const end = bytes.lastIndexOf(TAG_START, SLICE_BYTES);
      if (end <= 0 || comment.length > SLICE_BYTES) throw tooLarge('has a text that is too long');
      const slice = bytes.subarray(0, end);
      comment = parser.push(comment + textOf(slice, 'MalformedXML'));
      slices.push(slice);
      bytes = bytes.subarray(slice.length);
      await nextTurn();
    }
    [pending, pendingBytes] = [[bytes], bytes.length];
  }
  const last = Buffer.concat(pending);
  // Most documents are this one slice. Damage on the way is then BadDigest, which clients retry.
  await verify([...slices, last], body.claims());
  const root = parser.finish(comment + textOf(last, 'MalformedXML'), rootName);
  await decodeAhead(parser.escaped);
  if (slices.length > 0) await nextTurn();
  return root;
}

/** Elements keep their decoded text, so that reading them later is quick. */
async function decodeAhead(elements: readonly XmlElement[]): Promise<void> {
  let characters = 0;
  for (const element of elements) {
    characters += element.text.length;
    if (characters * '&amp;'.length < SLICE_BYTES) continue;
    characters = 0;
    await nextTurn();
  }
}

function textOf(bytes: Uint8Array, malformed: S3ErrorCode): string {
  const decoded = decodeText(bytes);
  if (decoded.kind === 'text') return decoded.text;
  throw new S3Error(malformed, `This document is ${decoded.encoding}: send it as UTF-8.`);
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
