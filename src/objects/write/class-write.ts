// Writes a blob with the layout of its storage class, or with that of the overflow class while it is full.
//
// A body cannot be read twice, so the class is chosen before the first byte. If the nodes then turn out to be
// full or to lack disks, the client gets a retryable error, and the next writes overflow.

import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { BlobContext } from '../object-context.ts';
import { kindPhrase } from '../../storage/placement/blob-layout.ts';
import { wantedLayout, type WantedLayout } from '../../storage/placement/wanted-layout.ts';
import type { WrittenBlob } from './write-blob.ts';

const RETRY = { headers: { 'Retry-After': '1' } };

interface ClassWrite {
  /** As in an object record. */
  readonly storageClass: string | undefined;
  readonly fullCopy: boolean;
  readonly write: (layout: WantedLayout) => Promise<WrittenBlob>;
}

interface WrittenInClass extends WrittenBlob {
  /** The class that took the blob, because its own class was full. */
  readonly overflow?: string;
}

export function writeInClass(context: BlobContext, work: ClassWrite): Promise<WrittenInClass> {
  const { rules } = context;
  // Where no class is defined, nothing overflows, and no error names a class.
  return rules.storageClasses?.[0] === undefined
    ? work.write(wantedLayout(rules, work.storageClass, work))
    : writeOrOverflow(context, work);
}

async function writeOrOverflow(context: BlobContext, work: ClassWrite): Promise<WrittenInClass> {
  const { rules, room } = context;
  const own = wantedLayout(rules, work.storageClass);
  const overflow = own.overflow && wantedLayout(rules, own.overflow);
  const hasRoom = (layout: WantedLayout): boolean => room?.classHasRoom(layout) !== false;
  const layout = overflow !== undefined && !hasRoom(own) && hasRoom(overflow) ? overflow : own;
  try {
    const written = await work.write(wantedLayout(rules, layout.name, work));
    if (layout === own) return written;
    context.overflows?.report(own.name, layout.name, written.blob.size);
    return { overflow: layout.name, ...written };
  } catch (error) {
    if (!['store-full', 'store-failed'].includes(errorCodeOf(error))) throw error;
    room?.noteFull(layout);
    if (overflow === undefined || !hasRoom(overflow)) throw refusalOf(own, layout, error);
    const message = `The storage class ${own.name} has just run out of room. Send the request again; its data then goes to ${overflow.name}.`;
    throw new S3Error('ServiceUnavailable', message, RETRY, error);
  }
}

function refusalOf(own: WantedLayout, tried: WantedLayout, cause: unknown): S3Error {
  return errorCodeOf(cause) === 'store-full' ? classFull(own, cause) : classLacksDisks(tried, cause);
}

/** The error is retryable, because a disk may return. */
function classLacksDisks(layout: WantedLayout, cause: unknown): S3Error {
  const message = `The storage class ${layout.name} has too few working disks${kindPhrase(layout)}: ${messageOf(cause)}. Use another class, or ask an operator to replace the failed disks, which "predastore status" names.`;
  return new S3Error('ServiceUnavailable', message, RETRY, cause);
}

function classFull(layout: WantedLayout, cause: unknown): S3Error {
  const { name, overflow } = layout;
  const add = `add disks${kindPhrase(layout)}`;
  const message =
    overflow === undefined
      ? `The storage class ${name} has no room on its working disks. Delete data or use another class. An operator can ${add}, or choose an overflow class with "predastore class set".`
      : `Neither the storage class ${name} nor its overflow class ${overflow} has room. Delete data, or ask an operator to ${add}.`;
  return new S3Error('InsufficientStorage', message, {}, cause);
}
