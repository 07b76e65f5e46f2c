// No setting is accepted and dropped. Whatever the model in AWS's SDK lets a client say reaches the store under its own name, or is done by the
// gateway, or is refused by its name, or asks for what is so in any case. A newer SDK that knows more fails here and says what to think about.

import { createHash } from 'node:crypto';
import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { collect } from '../../../../src/base/core/body.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { routedOperations } from '../../../../src/s3/gateway/routes.ts';
import type { S3Client } from '../../../../src/s3/gateway/s3-client.ts';
import { AWS_OPERATIONS, type AwsMember, type AwsOperation } from '../../../support/aws-model.ts';
import { sdkOf } from '../../../support/sdk.ts';
import { startGateway, type TestGateway } from '../../../support/test-gateway.ts';

// Members below are named by path, of one operation alone with its name in front; a structure stands for all that is in it.

const CHECKSUMS = Object.keys(sdk.ChecksumAlgorithm);

/** What the gateway itself does: compares a body with its digest, writes names into a list or a header into a reply. */
const DONE_BY_GATEWAY = [
  ...['Body', 'ContentLength', 'ContentMD5', 'ChecksumAlgorithm', 'EncodingType'],
  ...['ResponseCacheControl', 'ResponseContentDisposition', 'ResponseContentEncoding'],
  ...['ResponseContentLanguage', 'ResponseContentType', 'ResponseExpires'],
  ...CHECKSUMS.flatMap((name) => [`PutObject:Checksum${name}`, `UploadPart:Checksum${name}`]),
];

/** What asks for something that is so in any case, or about something that no object here has. */
const SO_IN_ANY_CASE = [
  // Settings of a bucket cost nothing.
  ...['GetBucketAccelerateConfiguration:RequestPayer', 'PutObjectLockConfiguration:RequestPayer'],
  // No object has annotations, or has been restored.
  ...['AnnotationDirective', 'OptionalObjectAttributes'],
  // Destinations are not tried out, and object lock needs no permission.
  ...['SkipDestinationValidation', 'PutObjectLockConfiguration:Token', 'PutBucketReplication:Token'],
  // A list of parts has nothing that a key opens.
  ...['SSECustomerAlgorithm', 'SSECustomerKey', 'SSECustomerKeyMD5'].map((name) => `ListParts:${name}`),
  // Names for people say nothing of who may do what.
  ...['Owner.DisplayName', 'Grants[].Grantee.DisplayName'].map((name) => `AccessControlPolicy.${name}`),
  // These lists are empty.
  ...['Analytics', 'IntelligentTiering', 'Inventory', 'Metrics'].map(
    (name) => `ListBucket${name}Configurations:ContinuationToken`,
  ),
];

/** What there is not, with a value that asks for it. */
const REFUSED: Readonly<Record<string, unknown>> = {
  'CreateBucketConfiguration.Location': { Type: 'AvailabilityZone', Name: 'a' },
  'CreateBucketConfiguration.Bucket': { Type: 'Directory' },
  BucketNamespace: 'account-regional',
  MFA: '123 456',
  ObjectLockEventHold: 'ON',
  ObjectLockEventHoldDurationDays: 1,
  ObjectLockEventHoldDurationYears: 1,
  'AccelerateConfiguration.Status': 'Enabled',
  'BucketLoggingStatus.LoggingEnabled.TargetGrants': [
    { Permission: 'READ', Grantee: { Type: 'CanonicalUser', ID: '123456789012' } },
  ],
  'ObjectLockConfiguration.Rule.DefaultRetention.DefaultEventHold': { Days: 1 },
  'ReplicationConfiguration.Rules[].Destination.ReplicationTime': {
    Status: 'Enabled',
    Time: { Minutes: 15 },
  },
  'RestoreRequest.OutputLocation': { S3: { BucketName: 'other', Prefix: '' } },
  'RestoreRequest.SelectParameters': {
    ExpressionType: 'SQL',
    Expression: '',
    InputSerialization: {},
    OutputSerialization: {},
  },
  'RestoreRequest.Type': 'SELECT',
  'Retention.EventHold': 'ON',
  'Retention.EventHoldDuration': { Days: 1 },
  'VersioningConfiguration.MFADelete': 'Enabled',
};

/** Values for what has to be one of a few, or to fit together; everything else gets one of its own. */
const KEY = Buffer.alloc(32, 7);
const KEY_MD5 = createHash('md5').update(KEY).digest('base64');
const ID = '123456789012';
const SAMPLES: Readonly<Record<string, unknown>> = {
  ACL: 'private',
  AccessControlPolicy: {
    Owner: { ID, DisplayName: 'me' },
    Grants: [
      { Permission: 'READ', Grantee: { Type: 'CanonicalUser', ID, DisplayName: 'me' } },
      {
        Permission: 'WRITE',
        Grantee: { Type: 'Group', URI: 'http://acs.amazonaws.com/groups/global/AllUsers' },
      },
      { Permission: 'READ_ACP', Grantee: { Type: 'AmazonCustomerByEmail', EmailAddress: 'a@example.org' } },
    ],
  },
  ChecksumAlgorithm: 'SHA256',
  ChecksumMode: 'ENABLED',
  ChecksumType: 'COMPOSITE',
  'BucketLoggingStatus.LoggingEnabled.TargetObjectKeyFormat.PartitionedPrefix.PartitionDateSource':
    'EventTime',
  CopySource: 'source/key',
  CopySourceRange: 'bytes=0-9',
  CopySourceSSECustomerKey: KEY.toString('base64'),
  CopySourceSSECustomerKeyMD5: KEY_MD5,
  'LegalHold.Status': 'ON',
  MetadataDirective: 'REPLACE',
  ObjectAttributes: ['ETag'],
  'ObjectLockConfiguration.ObjectLockEnabled': 'Enabled',
  'ObjectLockConfiguration.Rule.DefaultRetention.Mode': 'GOVERNANCE',
  ObjectOwnership: 'ObjectWriter',
  'OwnershipControls.Rules[].ObjectOwnership': 'ObjectWriter',
  PartNumberMarker: '3',
  Range: 'bytes=0-9',
  'RestoreRequest.GlacierJobParameters.Tier': 'Bulk',
  'RestoreRequest.Tier': 'Bulk',
  'RequestPaymentConfiguration.Payer': 'Requester',
  'ReplicationConfiguration.Rules[].DeleteMarkerReplication.Status': 'Enabled',
  'ReplicationConfiguration.Rules[].ExistingObjectReplication.Status': 'Enabled',
  'ReplicationConfiguration.Rules[].Destination.AccessControlTranslation.Owner': 'Destination',
  'ReplicationConfiguration.Rules[].Destination.Metrics.Status': 'Enabled',
  'ReplicationConfiguration.Rules[].SourceSelectionCriteria.ReplicaModifications.Status': 'Enabled',
  'ReplicationConfiguration.Rules[].SourceSelectionCriteria.SseKmsEncryptedObjects.Status': 'Enabled',
  'ReplicationConfiguration.Rules[].Status': 'Enabled',
  'Retention.Mode': 'GOVERNANCE',
  SSECustomerKey: KEY.toString('base64'),
  SSECustomerKeyMD5: KEY_MD5,
  TaggingDirective: 'REPLACE',
  'VersioningConfiguration.Status': 'Enabled',
};
/** Documents of which there is nothing but a default. */
const DEFAULTS: Readonly<Record<string, object>> = {
  PutBucketAccelerateConfiguration: { AccelerateConfiguration: { Status: 'Suspended' } },
};
/** What cannot stand beside something else. */
const ALONE = ['GetObject:PartNumber', 'HeadObject:PartNumber'];

type Fields = Record<string, unknown>;

const calls: Fields[] = [];
const client: S3Client = {
  async call(operation, parameters, { body }) {
    if (body !== undefined) await collect(body.bytes, 1000);
    calls.push({ operation, ...parameters });
    if (operation === 'HeadBucket') return { result: { BucketRegion: 'x' }, headers: {} };
    throw new S3Error('SlowDown');
  },
};
let gateway: TestGateway;
let s3: sdk.S3Client;
beforeAll(async () => {
  gateway = await startGateway({ client, plainCustomerKeys: true });
  s3 = sdkOf(gateway, { requestChecksumCalculation: 'WHEN_REQUIRED' });
});
afterAll(async () => {
  s3.destroy();
  await gateway.close();
});
beforeEach(() => {
  calls.length = 0;
});

/** Whether a list names a member, or a structure that it is in. */
function isNamed(list: readonly string[], { name }: AwsOperation, { path }: AwsMember): boolean {
  return list.some((entry) => {
    const [of, at] = entry.includes(':') ? (entry.split(':') as [string, string]) : [name, entry];
    return of === name && `${path}.`.replaceAll('[]', '').startsWith(`${at.replaceAll('[]', '')}.`);
  });
}

/** Sets what a path names; a list gets one element. */
function put(into: Fields, path: string, value: unknown): void {
  const [step = '', ...rest] = path.split('.');
  const name = step.replace('[]', '');
  if (rest.length === 0) {
    into[name] = step.endsWith('[]') && !Array.isArray(value) ? [value] : value;
    return;
  }
  into[name] ??= step.endsWith('[]') ? [{}] : {};
  const at = into[name];
  put((Array.isArray(at) ? at[0] : at) as Fields, rest.join('.'), value);
}

/** Everything that a path names. */
function all(from: unknown, path: string): string[] {
  const [step = '', ...rest] = path.split('.');
  const found = (from as Fields | undefined)?.[step.replace('[]', '')];
  const values = (Array.isArray(found) ? found : [found]).filter((value) => value !== undefined);
  if (rest.length > 0) return values.flatMap((value) => all(value, rest.join('.')));
  return values.map((value) => textOf(value));
}

function textOf(value: unknown): string {
  if (value instanceof Date) return value.toISOString().replace('.000', '');
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return /GMT$|^\d{4}-.*Z$/.test(text) ? textOf(new Date(text)) : text;
}

const DATE = new Date('2032-01-02T00:00:00Z');

function sampleOf({ path, type }: AwsMember, at: number): unknown {
  if (type === 1) return at + 1;
  if (type === 2) return true;
  if (type >= 4 && type <= 7) return DATE;
  if (type === 3) return {};
  return type === 128 ? { colour: 'blue' } : `${path.split('.').at(-1)?.replace('[]', '')}-${at}`;
}

/** A request that says all that may be said at once. */
function fullInput(operation: AwsOperation): Fields {
  const input: Fields = { Bucket: 'bucket', Key: 'key', ...structuredClone(DEFAULTS[operation.name]) };
  const left = [...DONE_BY_GATEWAY, ...Object.keys(REFUSED), ...ALONE];
  operation.members.forEach((member, at) => {
    if (isNamed(left, operation, member)) return;
    const given = Object.keys(SAMPLES).find((path) => isNamed([path], operation, member));
    if (given === undefined) put(input, member.path, sampleOf(member, at));
    else put(input, given, SAMPLES[given]);
  });
  return input;
}

interface Built {
  readonly request: { body?: unknown };
}

/** Where a structure ends that has elements in it. */
const STRUCTURE_END = /(?<=>)(?=<\/)/g;

/** What the client is told in the end; `change` may rewrite its document. */
async function answerTo(
  { name }: AwsOperation,
  input: Fields,
  change: (body: string) => string = (body) => body,
): Promise<string> {
  const Command = (sdk as unknown as Record<string, new (input: Fields) => sdk.HeadBucketCommand>)[
    `${name}Command`
  ]!;
  const command = new Command(input);
  const changing = (next: (args: Built) => unknown) => (args: Built) => {
    const { request } = args;
    if (typeof request.body === 'string') request.body = change(request.body);
    return next(args);
  };
  command.middlewareStack.add(changing as never, { step: 'build', priority: 'high' });
  try {
    await s3.send(command);
    return 'done';
  } catch (error) {
    const { message, $metadata, ...fields } = error as Error & { $metadata?: { httpStatusCode: number } };
    return JSON.stringify([$metadata?.httpStatusCode, message, fields]);
  }
}

const routed = new Set(routedOperations());
const operations = AWS_OPERATIONS.filter(({ name }) => routed.has(name));

describe('a setting that a client sends', () => {
  test.each(operations)('to $name reaches the store', async (operation) => {
    const input = fullInput(operation);
    const answer = await answerTo(operation, input);
    const told = calls[0] ?? {};
    const left = [...DONE_BY_GATEWAY, ...SO_IN_ANY_CASE, ...Object.keys(REFUSED), ...ALONE];
    const lost = operation.members
      .filter((member) => !isNamed(left, operation, member))
      .filter(
        ({ path }) =>
          all(input, path).length === 0 || all(input, path).some((value) => !all(told, path).includes(value)),
      );
    expect({ lost: lost.map(({ path }) => path), answer }).toEqual({ lost: [], answer });
  });

  const refused = operations.flatMap((operation) =>
    Object.keys(REFUSED)
      .filter((path) => operation.members.some((member) => isNamed([path], operation, member)))
      .map((path) => ({ path, operation, name: operation.name })),
  );

  test.each(refused)('of $path to $name is refused by name', async ({ path, operation }) => {
    const input = fullInput(operation);
    put(input, path, REFUSED[path]);
    const header = operation.members.find((member) => member.path === path)?.header;
    const answer = await answerTo(operation, input);
    expect(calls.filter((call) => call['operation'] !== 'HeadBucket')).toEqual([]);
    expect(answer.toLowerCase()).toMatch((header ?? path.split('.').at(-1)!).toLowerCase());
  });

  // A completion may repeat what the client knows of its parts, and none of it is a setting.
  const others = ['CompleteMultipartUpload'];
  const documents = operations.filter(
    ({ name, members }) => !others.includes(name) && members.some(({ path }) => path.includes('.')),
  );

  test.each(documents)('to $name that AWS does not know is refused by name', async (operation) => {
    const input = fullInput(operation);
    let places = 1;
    for (let place = 0; place < places; place += 1) {
      const answer = await answerTo(operation, input, (body) => {
        const ends = [...body.matchAll(STRUCTURE_END)].map(({ index }) => index);
        places = ends.length;
        return `${body.slice(0, ends[place])}<Surprise>1</Surprise>${body.slice(ends[place])}`;
      });
      expect([place, answer]).toEqual([
        place,
        expect.stringMatching(/Malformed(XML|ACLError).*"Element":"Surprise"/),
      ]);
    }
    expect(calls).toEqual([]);
  });
});
