// Every part of a document is used, or the document is refused. The test takes a valid document of each type,
// and adds or repeats one part. If the store accepts the result, it must give it back with that part in effect.

import { describe, expect, test } from '@jest/globals';
import { createHash } from 'node:crypto';
import { openEnforceable } from '../../../../src/auth/policy/enforceable.ts';
import { parsePostPolicy } from '../../../../src/auth/post-policy.ts';
import { UNSIGNED_PAYLOAD } from '../../../../src/auth/sigv4.ts';
import { collect } from '../../../../src/base/core/body.ts';
import { operations } from '../../../../src/contracts/operations.ts';
import { compactDocument } from '../../../../src/features/iam/inline-policies.ts';
import { jsonParameters } from '../../../../src/s3/gateway/admin-calls.ts';
import { GatewayRequest } from '../../../../src/s3/gateway/operation.ts';
import { parseTarget } from '../../../../src/s3/gateway/request-target.ts';
import { routeOf } from '../../../../src/s3/gateway/routes.ts';
import { parseXml } from '../../../../src/s3/gateway/xml-parser.ts';
import fc from '../../../support/fast-check.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { ACCOUNT, benchOn } from '../../../support/service-bench.ts';

/** The parts that the store ignores on purpose. Each is added to the first element of the given name. */
const IGNORED = [
  ['a comment says nothing to the store', 'lifecycle', '<Filter>', '<Filter><!-- logs -->'],
  ['white space indents', 'lifecycle', '<Filter>', '<Filter>\r\n\t &#10;'],
  ['serializers declare namespaces', 'lifecycle', '<Filter>', '<Filter xmlns="" xmlns:a="b" _xmlns:c="d">'],
  [
    'serializers refer to a schema',
    'lifecycle',
    '<Filter>',
    '<Filter xsi:schemaLocation="a" p3:nil="false">',
  ],
  ["MinIO's SDK for Java names its lists", 'notification', '<S3Key>', '<S3Key class="java.util.LinkedList">'],
  ['a display name grants nothing', 'acl', '<Owner>', '<Owner><DisplayName>Ann</DisplayName>'],
  ['clients repeat what ListParts said', 'completion', '<Part>', '<Part><Size>1</Size><LastModified/>'],
];

const x = (name, ...content) => `<${name}>${content.join('')}</${name}>`;
const fields = (values) =>
  Object.entries(values)
    .map(([name, value]) => x(name, value))
    .join('');
const TAG = x('Tag', fields({ Key: 'team', Value: 'red' }));
const FILTER = x('Filter', x('And', x('Prefix', 'tmp/'), TAG));
const ENABLED = x('Status', 'Enabled');
const DATE = '2040-11-02T00:00:00.000Z';

/**
 * The request and a document of each type. GET shows the effect of a document. For those marked `sent`, the
 * parameters that reach the store show it instead.
 */
const XML = {
  lifecycle: [
    'PUT ?lifecycle',
    x('LifecycleConfiguration', x('Rule', x('ID', 'one'), ENABLED, FILTER, x('Expiration', x('Date', DATE)))),
  ],
  cors: [
    'PUT ?cors',
    x(
      'CORSConfiguration',
      x('CORSRule', fields({ AllowedMethod: 'GET', AllowedOrigin: 'https://a', MaxAgeSeconds: 5 })),
    ),
  ],
  tags: ['PUT ?tagging', x('Tagging', x('TagSet', TAG))],
  objectTags: ['PUT cat?tagging', x('Tagging', x('TagSet', TAG))],
  versioning: ['PUT ?versioning', x('VersioningConfiguration', ENABLED)],
  encryption: [
    'PUT ?encryption',
    x(
      'ServerSideEncryptionConfiguration',
      x('Rule', x('ApplyServerSideEncryptionByDefault', x('SSEAlgorithm', 'AES256'))),
    ),
  ],
  ownership: [
    'PUT ?ownershipControls',
    x('OwnershipControls', x('Rule', x('ObjectOwnership', 'ObjectWriter'))),
  ],
  publicAccess: ['PUT ?publicAccessBlock', x('PublicAccessBlockConfiguration', x('BlockPublicAcls', 'true'))],
  payment: ['PUT ?requestPayment', x('RequestPaymentConfiguration', x('Payer', 'BucketOwner'))],
  website: [
    'PUT ?website',
    x(
      'WebsiteConfiguration',
      x('IndexDocument', x('Suffix', 'index')),
      x(
        'RoutingRules',
        x(
          'RoutingRule',
          x('Condition', x('KeyPrefixEquals', 'old')),
          x('Redirect', x('ReplaceKeyWith', 'new')),
        ),
      ),
    ),
  ],
  lock: [
    'PUT ?object-lock',
    x(
      'ObjectLockConfiguration',
      x('ObjectLockEnabled', 'Enabled'),
      x('Rule', x('DefaultRetention', fields({ Mode: 'GOVERNANCE', Days: 1 }))),
    ),
  ],
  retention: ['PUT cat?retention', x('Retention', fields({ Mode: 'GOVERNANCE', RetainUntilDate: DATE }))],
  hold: ['PUT cat?legal-hold', x('LegalHold', x('Status', 'ON'))],
  acl: [
    'PUT ?acl',
    x(
      'AccessControlPolicy',
      x('Owner', x('ID', ACCOUNT)),
      x('AccessControlList', x('Grant', x('Grantee', x('ID', ACCOUNT)), x('Permission', 'READ'))),
    ),
    'sent',
  ],
  acceleration: ['PUT ?accelerate', x('AccelerateConfiguration', x('Status', 'Suspended')), 'sent'],
  logging: [
    'PUT ?logging',
    x('BucketLoggingStatus', x('LoggingEnabled', fields({ TargetBucket: 'logs', TargetPrefix: 'a/' }))),
    'sent',
  ],
  notification: [
    'PUT ?notification',
    x(
      'NotificationConfiguration',
      x(
        'QueueConfiguration',
        fields({ Id: 'one', Queue: 'arn:aws:sqs:::q', Event: 's3:ObjectCreated:*' }),
        x('Filter', x('S3Key', x('FilterRule', fields({ Name: 'prefix', Value: 'in/' })))),
      ),
    ),
    'sent',
  ],
  replication: [
    'PUT ?replication',
    x(
      'ReplicationConfiguration',
      x('Role', 'role'),
      x('Rule', ENABLED, FILTER, x('Destination', x('Bucket', 'arn:aws:s3:::copy'))),
    ),
    'sent',
  ],
  creation: ['PUT ', x('CreateBucketConfiguration', x('LocationConstraint', 'here'), x('Tags', TAG)), 'sent'],
  deletion: [
    'POST ?delete',
    x('Delete', x('Object', fields({ Key: 'cat', VersionId: 'null' })), x('Quiet', 'true')),
    'sent',
  ],
  completion: [
    'POST cat?uploadId=1',
    x('CompleteMultipartUpload', x('Part', fields({ PartNumber: 1, ETag: 'abc' }))),
    'sent',
  ],
  restoration: ['POST cat?restore', x('RestoreRequest', x('Days', 1)), 'sent'],
  objectEncryption: [
    'PUT cat?encryption',
    x('ObjectEncryption', x('SSE-KMS', x('KMSKeyArn', 'arn:aws:kms:here:1:key/one'))),
    'sent',
  ],
};

/** Passes a request through the routes of the gateway, without a socket. */
function send(line, text, call, { minioDialect, userAgent = 'test' }) {
  const [method, path] = line.split(' ');
  const bytes = Buffer.from(text);
  const digest = createHash('md5').update(bytes).digest('base64');
  const content = text === '' ? {} : { 'content-length': String(bytes.length), 'content-md5': digest };
  const headers = { ...content, 'user-agent': userAgent };
  const body = {
    expect: () => undefined,
    async *[Symbol.asyncIterator]() {
      yield bytes;
    },
  };
  const target = parseTarget(`/photos/${path}`);
  const authentication = { kind: 'signed', payload: UNSIGNED_PAYLOAD };
  const parts = { http: { method, headers }, headers, target, authentication, body, minioDialect };
  const request = new GatewayRequest({
    ...parts,
    context: {},
    entry: {},
    reservations: [],
    client: { call },
  });
  return routeOf(method, target, headers, minioDialect).handle(request);
}

async function benchFor(line, minioDialect) {
  const bench = await benchOn(new ObjectBench(), { minioDialect });
  await bench.ask('PutObject', { Bucket: 'photos', Key: 'cat' }, { body: 'meow' });
  if (/lock|retention|hold/.test(line)) {
    await bench.ask('PutBucketVersioning', {
      Bucket: 'photos',
      VersioningConfiguration: { Status: 'Enabled' },
    });
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled' };
    await bench.ask('PutObjectLockConfiguration', { Bucket: 'photos', ObjectLockConfiguration });
  }
  return bench;
}

/** Resolves with what the store makes of a document, as text. */
async function effectOf([line, , isSent], text, minioDialect = false) {
  if (isSent) {
    let sent;
    const record = async (_name, parameters) => ((sent = parameters), { result: {}, headers: {} });
    await send(line, text, record, { minioDialect });
    return JSON.stringify(sent);
  }
  // Most documents are refused before they reach the store.
  let bench;
  const call = async (name, parameters) =>
    (bench ??= await benchFor(line, minioDialect)).ask(name, parameters);
  await send(line, text, call, { minioDialect });
  const { xml, stream } = await send(line.replace('PUT', 'GET'), '', call, { minioDialect });
  return String(xml ?? Buffer.from(await collect(stream.bytes, stream.lengthBytes)));
}

/** Resolves with undefined for a refusal. Any other error is a fault. */
async function unlessRefused(accept) {
  try {
    return await accept();
  } catch (error) {
    if (error.status === 400 || error.status === 501 || error.name === 'PolicyProblem') return undefined;
    throw error;
  }
}

const MARK = 'Extra';
const elementsOf = (element) => [element, ...element.content.flatMap(elementsOf)];
const inner = (element, change) =>
  element.content.length === 0
    ? element.peekText()
    : element.content.map((one) => render(one, change)).join('');
const render = (element, change = () => undefined) =>
  change(element) ?? x(element.name, inner(element, change));

/** Each returns the text that replaces an element. */
const XML_CHANGES = {
  'an attribute': (one) => `<${one.name} value="${MARK}">${inner(one)}</${one.name}>`,
  'an attribute instead of its content': (one) => `<${one.name} type="${MARK}"/>`,
  'text before its content': (one) => x(one.name, MARK, inner(one)),
  'text after its content': (one) => x(one.name, inner(one), MARK),
  'text instead of its content': (one) => x(one.name, `${MARK}&amp;`),
  'an unknown element': (one) => x(one.name, inner(one), x(MARK, MARK)),
  'a repetition': (one) => render(one).repeat(2),
  'another value before it': (one) => render(one).replace('</', `${MARK}</`) + render(one),
  'another value after it': (one) => render(one) + render(one).replace('</', `${MARK}</`),
};

describe.each([false, true])("XML, where MinIO's dialect is %s", (minioDialect) => {
  test.each(Object.entries(XML))('%s', async (_name, type) => {
    const root = parseXml(type[1], /\w+/.exec(type[1])[0]);
    const plain = await effectOf(type, type[1], minioDialect);
    const changes = fc.tuple(
      fc.constantFrom(...elementsOf(root)),
      fc.constantFrom(...Object.keys(XML_CHANGES)),
    );
    const property = fc.asyncProperty(changes, async ([element, change]) => {
      const text = render(root, (one) => (one === element ? XML_CHANGES[change](one) : undefined));
      const effect = await unlessRefused(() => effectOf(type, text, minioDialect));
      if (effect === undefined) return;
      if (text.includes(MARK)) expect([text, effect]).toEqual([text, expect.stringContaining(MARK)]);
      if (!/repetition|another/.test(change)) return;
      // Both must be in effect.
      expect([text, effect.length > plain.length + MARK.length]).toEqual([text, true]);
    });
    await fc.assert(property, { numRuns: 40 });
  });
});

describe('an empty version id', () => {
  const deletion = x('Delete', x('Object', x('Key', 'dog')), x('Object', x('Key', 'cat'), '<VersionId/>'));
  const inQuery = (line, text = '') => [`${line}&versionId=`, text];

  test.each([
    ['POST ?delete', deletion],
    ...[XML.retention, XML.hold, XML.restoration].map(([line, text]) => inQuery(line, text)),
    ...['GET cat?retention', 'GET cat?legal-hold'].map((line) => inQuery(line)),
  ])('does not select the current version in %s', async (line, text) => {
    await expect(effectOf([line, text, 'sent'], text)).rejects.toMatchObject({
      code: 'InvalidArgument',
      message: 'Version id cannot be the empty string',
    });
  });

  test('counts as absent in a deletion by minio-js without the dialect', async () => {
    let sent;
    const record = async (_name, parameters) => ((sent = parameters), { result: {}, headers: {} });
    await send('POST ?delete', deletion, record, { userAgent: 'MinIO (linux; x64) minio-js/8.0.7' });
    expect(sent.Delete.Objects).toEqual([{ Key: 'dog' }, { Key: 'cat' }]);
  });

  test("counts as absent in a deletion in MinIO's dialect, because its SDKs write it so", async () => {
    const { Delete } = JSON.parse(await effectOf(XML.deletion, deletion, true));
    expect(Delete.Objects).toEqual([{ Key: 'dog' }, { Key: 'cat' }]);
    const blank = deletion.replace('<VersionId/>', x('VersionId', ' '));
    expect(await effectOf(XML.deletion, blank, true)).toContain('"VersionId":" "');
  });
});

test('the XML documents are of all types', () => {
  const declared = Object.values(operations).flatMap(({ request }) =>
    Object.values(request.parts.members ?? {}).flatMap(({ place }) => place.document ?? []),
  );
  const tested = Object.values(XML).map(([, text]) => /\w+/.exec(text)[0]);
  expect(new Set([...tested, 'Policy'])).toEqual(new Set(declared));
});

test.each(IGNORED)('a part is ignored because %s', async (_reason, name, place, part) => {
  const [, text] = XML[name];
  expect(text).toContain(place);
  expect(await effectOf(XML[name], text.replace(place, part))).toBe(await effectOf(XML[name], text));
});

const Condition = { DateLessThan: { 'aws:CurrentTime': DATE } };
const GRANT = { Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::photos/*', Condition };
const policyOf = (statement) => ({ Version: '2012-10-17', Statement: [statement] });
const BUCKET_POLICY = policyOf({ ...GRANT, Principal: { AWS: '*' } });
const putPolicy = (minioDialect) => (text) => effectOf(['PUT ?policy'], text, minioDialect);

/** A document of each type, and the function that accepts it. */
const JSON_TYPES = {
  'a bucket policy': [BUCKET_POLICY, putPolicy(false)],
  "a bucket policy that MinIO's dialect rewrites": [{ ID: 'one', ...BUCKET_POLICY }, putPolicy(true)],
  'the policy of a session or a role': [policyOf(GRANT), openEnforceable],
  'an inline or trust policy of IAM': [
    policyOf(GRANT),
    (text) => openEnforceable(compactDocument(text, 2048)),
  ],
  'the policy of a form': [
    { expiration: DATE, conditions: [{ bucket: 'photos' }] },
    (text) => parsePostPolicy(btoa(text)),
  ],
  'an admin call': [
    { account: ACCOUNT, scope: { buckets: ['photos'] } },
    (text) => jsonParameters(text, 'AdminCreateKey'),
  ],
};

describe('JSON', () => {
  test.each(Object.entries(JSON_TYPES))('%s', async (_name, [document, accept]) => {
    const text = JSON.stringify(document, undefined, 1);
    await accept(text);
    const members = [...text.matchAll(/"([^"]+)": /g)];
    const escaped = (name) => `\\u00${name.charCodeAt(0).toString(16)}${name.slice(1)}`;
    const spellings = fc.constantFrom(String, escaped, () => MARK);
    const property = fc.asyncProperty(
      fc.constantFrom(...members),
      spellings,
      async ({ 1: name, index }, spell) => {
        const changed = `${text.slice(0, index)}"${spell(name)}" : "${MARK}", ${text.slice(index)}`;
        const effect = await unlessRefused(() => accept(changed));
        if (effect === undefined) return;
        // A store that returns a policy as it was written would also return a part that it does not enforce.
        const enforced = JSON.stringify(typeof effect === 'string' ? JSON.parse(effect) : effect);
        expect([changed, enforced]).toEqual([changed, expect.stringContaining(MARK)]);
      },
    );
    await fc.assert(property, { numRuns: 40 });
  });

  test.each(Object.entries(JSON_TYPES).slice(0, -1))(
    '%s needs a date that exists',
    async (_name, [document, accept]) => {
      const text = JSON.stringify(document).replace('2040-11-02', '2040-11-31');
      await expect(async () => accept(text)).rejects.toThrow('2040-11-31');
    },
  );
});
