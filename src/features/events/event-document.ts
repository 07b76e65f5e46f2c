// Builds the JSON of an S3 event notification from a committed change of an object.
//
// Format: https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-content-structure.html

import { accountEventsOf } from '../../net/bus/logins/login-subjects.ts';
import type { ObjectEvent } from '../../contracts/messages.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { serviceCaller, type EventCaller } from '../../contracts/event-caller.ts';
import type { EventNote } from '../../metadata/records/event-note.ts';
import { versionName } from '../../metadata/subjects.ts';

type EventObject = ObjectEvent['Records'][number]['s3']['object'];
export type EventName = ObjectEvent['Records'][number]['eventName'];

/** One commit of the metadata stream that concerns an object. */
export interface ObjectChange {
  readonly bucket: BucketRecord;
  readonly key: string;
  /** Absent: the object was removed. */
  readonly record?: ObjectRecord;
  readonly note?: EventNote;
  /** Absent if the commit does not have it, as below cluster version 4. */
  readonly caller?: EventCaller | undefined;
  /** The sequence in the metadata stream. */
  readonly sequence: number;
  /** Orders the changes of a key, also across recoveries (sequencer.ts). */
  readonly sequencer: string;
  readonly storedMs: number;
}

const VERSION = '2.1';
const SCHEMA_VERSION = '1.0';
/** Event parsers require an address. */
const UNKNOWN_ADDRESS = '0.0.0.0';

/** Returns undefined for a change that is not an S3 event. */
export function eventNameOf({ record, note }: Pick<ObjectChange, 'record' | 'note'>): EventName | undefined {
  if (note?.kind === 'revised') return undefined;
  if (note?.kind === 'transitioned') return 'LifecycleTransition';
  if (note?.kind === 'expired') return expiryNameOf(record, note.version);
  if (record === undefined || note?.kind === 'removed') return 'ObjectRemoved:Delete';
  return record.deleteMarker === true ? 'ObjectRemoved:DeleteMarkerCreated' : creationNameOf(record, note);
}

function creationNameOf(record: ObjectRecord, note: EventNote | undefined): EventName {
  if (note?.kind === 'copied') return 'ObjectCreated:Copy';
  if (note?.kind === 'posted') return 'ObjectCreated:Post';
  return record.upload === undefined ? 'ObjectCreated:Put' : 'ObjectCreated:CompleteMultipartUpload';
}

/** `version` is the version that was removed. */
function expiryNameOf(record: ObjectRecord | undefined, version: string | undefined): EventName {
  const isMarked = version === undefined && record?.deleteMarker === true;
  return isMarked ? 'LifecycleExpiration:DeleteMarkerCreated' : 'LifecycleExpiration:Delete';
}

/**
 * For example `s3.events.photos.created`. A dot in a bucket name would start a new token, so it becomes `_`,
 * which no name contains.
 */
export function eventSubject(bucket: string, name: EventName): string {
  return `s3.events.${bucket.replaceAll('.', '_')}.${kindOf(name)}`;
}

/** Where the access keys and sessions of the bucket's account receive the event. */
export function accountEventSubject(bucket: BucketRecord, name: EventName): string {
  return `${accountEventsOf(bucket.account, bucket.name)}.${kindOf(name)}`;
}

function kindOf(name: EventName): string {
  if (name === 'LifecycleTransition') return 'transitioned';
  return name.startsWith('ObjectCreated') ? 'created' : 'removed';
}

export function eventDocument(change: ObjectChange, name: EventName, configurationId: string): ObjectEvent {
  const { bucket } = change;
  const { principalId, address = UNKNOWN_ADDRESS, requestId } = change.caller ?? presumedCaller(change, name);
  const owner = { principalId: bucket.account };
  const time = new Date(change.storedMs).toISOString();
  return {
    Records: [
      {
        eventVersion: VERSION,
        eventSource: 'aws:s3',
        awsRegion: bucket.region,
        eventTime: time,
        eventName: name,
        userIdentity: { principalId },
        requestParameters: { sourceIPAddress: address },
        responseElements: { 'x-amz-request-id': requestId, 'x-amz-id-2': '' },
        s3: {
          s3SchemaVersion: SCHEMA_VERSION,
          configurationId,
          bucket: { name: bucket.name, ownerIdentity: owner, arn: `arn:aws:s3:::${bucket.name}` },
          object: objectOf(change, name),
        },
      },
    ],
  };
}

/** The bare id of the bucket's account, which earlier releases always sent, stands for an unknown caller. */
function presumedCaller({ bucket, record, note }: ObjectChange, name: EventName): EventCaller {
  const requestId = isRemoval(name) ? '' : (record?.request ?? '');
  return note?.kind === 'expired' ? serviceCaller(requestId) : { principalId: bucket.account, requestId };
}

/** The event as logins get it. They need only the right to list the bucket, which reveals no addresses. */
export function withoutAddress({ Records }: ObjectEvent): ObjectEvent {
  const requestParameters = { sourceIPAddress: UNKNOWN_ADDRESS };
  return { Records: Records.map((record) => ({ ...record, requestParameters })) };
}

/** The commit of a removal carries no record of its own, but the version that became current. */
function isRemoval(name: EventName): boolean {
  return name === 'ObjectRemoved:Delete' || name === 'LifecycleExpiration:Delete';
}

function objectOf({ key, record, note, sequencer }: ObjectChange, name: EventName): EventObject {
  const ownVersion = record?.versionId === undefined ? undefined : versionName(record);
  const gone = note?.kind === 'removed' || note?.kind === 'expired' ? note.version : undefined;
  const versionId = isRemoval(name) ? gone : ownVersion;
  return {
    // Form encoding: a space becomes a plus.
    key: encodeURIComponent(key).replaceAll('%20', '+').replaceAll('%2F', '/'),
    ...(kindOf(name) !== 'removed' && record !== undefined && { size: record.size, eTag: record.etag }),
    ...(versionId !== undefined && { versionId }),
    sequencer,
  };
}
