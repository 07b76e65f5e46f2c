// Declares the admin operations that list unreadable objects and discard those that are lost.

import { operation } from '../declaration.ts';
import { counter, flag, integer, list, object, oneOf, text } from '../shape.ts';

/** Keeps a reply below the size limit of a message, also with the longest keys. */
const OBJECTS_MAX = 100;
const SNAPSHOT_NAMES_MAX = 10;

const cursor = (about: string) => text(4096, about, '^[A-Za-z0-9_-]*$');

const selection = {
  bucket: text([1, 255], 'Only this bucket.').optional(),
  key: text([1, 1024], 'With `bucket`: only this key.').optional(),
  after: cursor('`next` of the previous reply.').optional(),
};
const next = cursor('`after` of the next request; empty on the last page. Other pages may be empty.');

const unreadable = {
  bucket: text(255, 'The bucket. It may have been deleted if a snapshot holds the object.'),
  key: text(1024, 'The key.'),
  state: oneOf(
    ['lost', 'unavailable'],
    '`unavailable`: the missing shards may be on a node or a disk that does not answer.',
  ),
  held_by: oneOf(
    ['current', 'version', 'snapshot', 'upload'],
    'It is the current object, a noncurrent version, kept for snapshots, or a part of an open upload.',
  ),
  version_id: text(64, 'Its version; absent if it was never versioned.').optional(),
  replica_id: text(64, 'The id under which other sites store this `null` version, if it has one.').optional(),
  upload_id: text(64, 'The open upload.').optional(),
  part_number: integer([1, 10_000], 'The part of that upload.').optional(),
  snapshots: list(
    SNAPSHOT_NAMES_MAX,
    text(255),
    'Names or numbers of the newest snapshots that show it; absent if none does.',
  ).optional(),
  snapshot_count: counter('All snapshots that show it; absent if none does.').optional(),
  size: counter('Its bytes; 0 if they are unknown, because a snapshot has lost its record too.'),
  lost_bytes: counter('Bytes of its lost parts; an object that was not uploaded in parts has one.'),
  partly_readable: flag('Some of its parts or data shards are left, or its shards are corrupt in places.'),
  waiting_for: list(
    65_535,
    integer([1, 65_535]),
    'Nodes that do not answer or have a failed disk, and may hold missing shards.',
  ).optional(),
};

export const adminListLost = operation('AdminListLost', {
  kind: 'read',
  about: 'Checks the shards of the stored objects, and lists those that cannot be read. Any node answers.',
  subject: 's3.admin.listlost',
  errors: ['InvalidRequest', 'NoSuchBucket', 'ServiceUnavailable'],
  request: {
    ...selection,
    without_node: integer([1, 65_535], 'Treats this node as one that does not answer.').optional(),
  },
  reply: { objects: list(OBJECTS_MAX, object(unreadable), 'One entry for each record.'), next },
});

export const adminDiscardLost = operation('AdminDiscardLost', {
  kind: 'change',
  about:
    'Checks the shards again, and permanently removes the objects that are lost, also under Object Lock and from locked snapshots. Any node answers.',
  subject: 's3.admin.discardlost',
  errors: ['InsufficientStorage', 'InvalidRequest', 'NoSuchBucket', 'ServiceUnavailable'],
  request: {
    ...selection,
    all: flag('All buckets. Either this or `bucket` is required.').optional(),
    partly_readable: flag('Also discards objects that are partly readable. Default false.').optional(),
  },
  reply: {
    objects: list(
      OBJECTS_MAX,
      object({
        ...unreadable,
        outcome: oneOf(['discarded', 'kept'], 'What was done.'),
        reason: text(1024, 'Why it was kept.').optional(),
      }),
      'The unreadable objects of this page.',
    ),
    next,
  },
});
