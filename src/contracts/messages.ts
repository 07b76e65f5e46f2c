// Declares the messages that belong to no operation: envelope headers, the error reply, control messages of
// body streams, bucket events, and the storage configuration reply for Spinifex.

import { DIGEST_ALGORITHMS } from '../base/core/body.ts';
import { EVENT_NAMES } from './event-types.ts';
import {
  text,
  oneOf,
  integer,
  flag,
  list,
  dictionary,
  object,
  type Fitting,
  type Members,
  type Shape,
} from './shape.ts';

/** Marks a stored reply to a completion that replaces a PutObject. The caller's upload may still be open. */
export const REPLAYED_HEADER = 'X-Predastore-Replayed';

export interface Message<T> {
  /** Its name in schemas/. */
  readonly id: string;
  readonly typeName: string;
  readonly about: string;
  readonly shape: Shape<T>;
}

function message<M extends Members>(
  id: string,
  typeName: string,
  about: string,
  members: M,
): Message<Fitting<M>> {
  return { id, typeName, about, shape: object(members) };
}

const digestAlgorithm = oneOf(DIGEST_ALGORITHMS, 'Algorithm.');
const claims = list(
  DIGEST_ALGORITHMS.length,
  object({
    algorithm: digestAlgorithm,
    digest: text(128, 'Base64.'),
    signedPayload: flag(
      'The SHA-256 that a signature covers: a mismatch is XAmzContentSHA256Mismatch.',
    ).optional(),
    ofChecksum: flag('The digest is an `x-amz-checksum-*` value, not `Content-MD5`.').optional(),
  }),
  'Digests of the body, which the receiver verifies.',
).optional();

export const acceptHeader = message(
  'accept-header.v1',
  'AcceptHeader',
  'Header `S3-Accept` of a request on `s3.*`, as JSON: the reply formats that the caller supports.',
  {
    v: integer([1, 1], 'Version of the envelope.'),
    stream: flag('Raw bodies and body streams.').optional(),
    alive: integer([1, 600_000], 'Requested heartbeat interval in milliseconds.').optional(),
    node: flag(
      'The first heartbeat comes within a second. Heartbeats and offers of streams name the node in `S3-Node`.',
    ).optional(),
    confirm: flag(
      'The caller answers messages with `S3-Stream: confirm`, by which the node paces inline bodies.',
    ).optional(),
    checksum: flag('The node sends the CRC32C of a raw or streamed body.').optional(),
  },
);

export const bodyHeader = message(
  'body-header.v1',
  'BodyHeader',
  'Header `S3-Body` of a reply of `s3.*`, as JSON: how the body is sent.',
  {
    v: integer([1, 1], 'Version of the envelope.'),
    kind: oneOf(
      ['inline', 'stream'],
      '`inline`: the payload is the body and the result is in `S3-Result`. `stream`: fetch it.',
    ),
    length: integer(Number.MAX_SAFE_INTEGER, 'Bytes of the body.'),
    ack: text(512, '`stream`: base subject of the node.').optional(),
    chunk: integer([1024, 1_048_576], '`stream`: maximum bytes per chunk.').optional(),
    window: integer([1, 64], '`stream`: maximum unacknowledged chunks.').optional(),
    announced: list(
      DIGEST_ALGORITHMS.length,
      digestAlgorithm,
      '`stream`: algorithms of the digests that will be claimed at the end.',
    ).optional(),
    claims,
  },
);

export const errorDetailHeader = message(
  'error-detail-header.v1',
  'ErrorDetailHeader',
  'Header `S3-Error-Detail` of an error on `s3.*`, as JSON: what the XML error document and the HTTP response have beside code and message.',
  {
    fields: dictionary(32, text(4096, 'Text.'), { about: 'Elements of the XML error document.' }).optional(),
    headers: dictionary(32, text(4096, 'Text.'), { about: 'HTTP headers, such as Retry-After.' }).optional(),
  },
);

export const errorReply = message(
  'error.v1',
  'ErrorReply',
  'Reply on every `s3.*` subject when the operation failed. Exactly these two fields: Go callers decode strictly, and one more field makes them read an error as a success.',
  {
    Code: text([1, 64], 'S3 error code.', '^[A-Za-z0-9]+$'),
    Message: text([1, 4096], 'Error message; never empty.'),
  },
);

export const grantHeader = message(
  'grant-header.v1',
  'GrantHeader',
  'Header `S3-Grant` of a message that is not yet the reply of `s3.*`, as JSON: where to send the body.',
  {
    v: integer([1, 1], 'Version of the envelope.'),
    to: text(512, 'Data subject of the node.'),
    chunk: integer([1024, 1_048_576], 'Maximum bytes per chunk.'),
    window: integer([1, 64], 'Maximum unacknowledged chunks.'),
  },
);

export const objectEvent = message(
  'object-event.v1',
  'ObjectEvent',
  "Message on `s3.events.<bucket>.<event>`: what a request on `s3.*` did to an object, in the form of AWS's event notifications.",
  {
    Records: list(
      [1, 1],
      object(
        {
          eventVersion: oneOf(['2.1'], "Version of AWS's form."),
          eventSource: oneOf(['aws:s3'], 'The service that sent the event, by its name at AWS.'),
          awsRegion: text(64, 'Region of the bucket.'),
          eventTime: text(
            24,
            'When it was committed: ISO 8601 with milliseconds.',
            '^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]{12}Z$',
          ),
          eventName: oneOf(EVENT_NAMES, 'What happened, without `s3:`.'),
          userIdentity: object(
            {
              principalId: text(
                256,
                '`AWS:` and the `UserId` of the caller, `Anonymous`, or `s3.amazonaws.com` for the store itself. The account id of the bucket owner if the caller is not known.',
              ),
            },
            'The caller.',
          ),
          requestParameters: object(
            {
              sourceIPAddress: text(
                64,
                'Address of the caller; `s3.amazonaws.com` for the store itself, `0.0.0.0` if it is not known or not shown.',
              ),
            },
            'The causing request.',
          ),
          responseElements: object(
            {
              'x-amz-request-id': text(128, 'Request id; empty if it is not known.'),
              'x-amz-id-2': text(128, 'Empty.'),
            },
            'The response.',
          ),
          s3: object(
            {
              s3SchemaVersion: oneOf(['1.0'], 'Version of this part.'),
              configurationId: text(255, '`Id` of the notification configuration that asked for it.'),
              bucket: object(
                {
                  name: text(63, 'Its name.'),
                  ownerIdentity: object(
                    { principalId: text(64, 'Account id of 12 digits.') },
                    'Bucket owner.',
                  ),
                  arn: text(128, '`arn:aws:s3:::` and its name.'),
                },
                'The bucket.',
              ),
              object: object(
                {
                  key: text(3072, 'Key, encoded as in a form: a space is `+`.'),
                  size: integer(Number.MAX_SAFE_INTEGER, 'Bytes; absent for a deletion.').optional(),
                  eTag: text(64, 'Entity tag without quotes; absent for a deletion.').optional(),
                  versionId: text(
                    64,
                    'Version created or deleted; absent in a bucket that was never versioned.',
                  ).optional(),
                  sequencer: text(
                    24,
                    'Orders the events of one key: compare as text, the greater is the later.',
                    '^[0-9A-F]{16}$',
                  ),
                },
                'The object.',
              ),
            },
            'Bucket and object.',
          ),
        },
        'What happened.',
      ),
      'One record.',
    ),
  },
);

export const sendHeader = message(
  'send-header.v1',
  'SendHeader',
  'Header `S3-Send` of a request on `s3.*`, as JSON: how a body or large document is sent.',
  {
    v: integer([1, 1], 'Version of the envelope.'),
    kind: oneOf(['raw', 'stream'], '`raw`: the payload is the body. `stream`: it comes after a grant.'),
    length: integer(Number.MAX_SAFE_INTEGER, '`stream`: bytes of the body.').optional(),
    ack: text(512, '`stream`: base subject of the sender; the node answers below it.').optional(),
    document: flag('The body is the request document itself, too large for a message.').optional(),
    announced: list(
      DIGEST_ALGORITHMS.length,
      digestAlgorithm,
      'Algorithms of the digests that will be claimed at the end.',
    ).optional(),
    claims,
  },
);

const nodeAddress = object(
  {
    id: integer(65_535, 'Node id.'),
    host: text(255, 'Its address.'),
    port: integer([1, 65_535], 'Its port.'),
  },
  'A node and its address.',
);

export const storageConfigReply = message(
  'storage-config.reply.v1',
  'StorageConfigReply',
  "Reply on `spinifex.storage.config`, which is Spinifex's subject and not one of `s3.*`: the layout of the store.",
  {
    encoding: object(
      {
        data_shards: integer([1, 255], 'Data shards of the erasure code (K).'),
        parity_shards: integer(255, 'Parity shards of the erasure code (M).'),
      },
      'Erasure coding of new objects.',
    ),
    meta_nodes: list(
      1024,
      nodeAddress,
      'Nodes that run a NATS server of their own; none with an external NATS.',
    ),
    blob_nodes: list(1024, nodeAddress, 'Storage nodes.'),
    buckets: list(
      100_000,
      object({ name: text(63, 'Its name.'), region: text(64, 'Its region.') }, 'A bucket.'),
      'Buckets that the configuration declares.',
    ),
  },
);

export const streamEnd = message(
  'stream-end.v1',
  'StreamEnd',
  'Payload of the message with the header `S3-Stream: end`, which ends a body. See `s3.io.*`, `s3.*`.',
  {
    chunks: integer(Number.MAX_SAFE_INTEGER, 'Chunks sent.'),
    bytes: integer(Number.MAX_SAFE_INTEGER, 'Bytes sent.'),
    claims,
  },
);

export const streamStart = message(
  'stream-start.v1',
  'StreamStart',
  'Payload of the message on `<ack base>.0` that starts a body from the node; may be empty. See `s3.io.*`, `s3.*`.',
  {
    chunk: integer([1024, 1_048_576], 'Requests smaller chunks.').optional(),
    window: integer([1, 64], 'Requests a smaller window.').optional(),
  },
);

/** @internal Every message that no operation declares, for the generator of schemas. */
export const MESSAGES: readonly Message<unknown>[] = [
  acceptHeader,
  bodyHeader,
  errorDetailHeader,
  errorReply,
  grantHeader,
  objectEvent,
  sendHeader,
  storageConfigReply,
  streamEnd,
  streamStart,
];

export type AcceptHeader = typeof acceptHeader.shape.fitting;
export type BodyHeader = typeof bodyHeader.shape.fitting;
export type GrantHeader = typeof grantHeader.shape.fitting;
export type SendHeader = typeof sendHeader.shape.fitting;
export type EndRecord = typeof streamEnd.shape.fitting;
export type WireClaim = (typeof claims.fitting)[number];
export type ObjectEvent = typeof objectEvent.shape.fitting;
export type StorageConfigReply = typeof storageConfigReply.shape.fitting;
