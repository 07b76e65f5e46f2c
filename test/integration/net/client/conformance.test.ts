// The part of the clients' conformance suite that the table of operations drives: every field of every request
// and reply passes through both clients unchanged. The node is a stand-in that accepts anything.
// test/cluster/s3/client-conformance.test.ts has the scenarios with a real node.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { bodyOf, collect } from '../../../../src/base/core/body.ts';
import { operations } from '../../../../src/contracts/operations.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { withoutAbsent } from '../../../../src/contracts/validators.ts';
import { isAdminOperation } from '../../../../src/net/bus/rpc/operation-parts.ts';
import { BusFixture, CONTEXT, md5 } from '../../../support/bus-fixture.ts';
import { ALGORITHMS, checksumOf } from '../../../support/conformance/checksums.ts';
import { describeEachClient } from '../../../support/conformance/drivers.ts';
import { startNats } from '../../../support/nats-server.ts';

const OPERATIONS = Object.values(operations).filter((description) => !isAdminOperation({ description }));
const CONTENT = Buffer.from('content');
const WARNINGS = {
  'X-Spx-Degraded-Write': ['DegradedWrite', 2],
  'X-Spx-Degraded': ['DegradedRead', 1],
  'X-Predastore-Pool-Pressure': ['PoolPressure', 'nearfull'],
  'X-Predastore-Overflow': ['Overflow', 'COLD'],
};

/** One byte more than the drivers send in a single request. */
const LONG_BYTES = (5 << 20) + 1;

let nats, fixture, directory, received, reply;
/** While it is set, the node stores nothing: it notes the request that begins an upload, and refuses it. */
let creations;
/** The members that the clients compare with the body. */
const ofContent = { ContentLength: CONTENT.length, ETag: `"${md5(CONTENT)}"` };

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'predastore-conformance-'));
  writeFileSync(join(directory, 'content'), CONTENT);
  writeFileSync(join(directory, 'long'), Buffer.alloc(LONG_BYTES));
  for (const name of ALGORITHMS) ofContent[`Checksum${name}`] = await checksumOf(name, CONTENT);
  ofContent.ContentMD5 = ofContent.ChecksumMD5;
  ofContent.ContentRange = `bytes 0-${CONTENT.length - 1}/${CONTENT.length}`;
  nats = await startNats();
  fixture = new BusFixture(nats.urls);
  const served = OPERATIONS.map((description) => ({
    description,
    validate: () => undefined,
    handler: async ({ parameters, body }) => {
      if (creations !== undefined) {
        creations.push({ name: description.name, parameters });
        throw new S3Error('NoSuchBucket');
      }
      received = { parameters, content: body && (await collect(body.bytes, CONTENT.length)) };
      return { ...reply, ...(description.returnsBody && { body: bodyOf(CONTENT) }) };
    },
  }));
  await fixture.node(1, { operations: served });
});
afterAll(async () => {
  await fixture?.close();
  await nats?.stop();
  rmSync(directory, { recursive: true });
});

/** Optional members whose zero value does not mean what their absence does. */
const ZERO_MATTERS =
  /^(WriteOffsetBytes|IfMatchSize|MpuObjectSize|BucketKeyEnabled|Days|MaxAgeSeconds|ObjectSize\w+|ReplaceKey\w+)$/;
let serial = 0;
const SAMPLES = {
  // Each text is a different time, because a client may give any text the type of a time. None ends in a
  // zero, which Go would leave out.
  distinct: {
    string: (schema) => schema.enum?.at(-1) ?? new Date(2e12 + 1 + 1_010 * (serial += 1)).toISOString(),
    integer: (schema) => schema.maximum,
    number: () => 0.5,
    boolean: () => true,
    items: 2,
  },
  // The values that an encoder may take for absent ones, in the members for which that matters.
  zero: {
    omits: (name, member, required = []) =>
      !['object', 'array'].includes(member.type) && !required.includes(name) && !ZERO_MATTERS.test(name),
    string: (schema) => (allowsEmpty(schema) ? '' : SAMPLES.distinct.string(schema)),
    integer: (schema) => Math.max(0, schema.minimum),
    number: () => 0,
    boolean: () => false,
    items: 1,
  },
};
SAMPLES.empty = { ...SAMPLES.distinct, items: 0 };

function allowsEmpty({ minLength = 0, pattern = '', enum: values }) {
  return minLength === 0 && values === undefined && new RegExp(pattern).test('');
}

function sampleOf(schema, samples) {
  const many = (make) => Array.from({ length: Math.max(samples.items, schema.minItems ?? 0) }, make);
  if (schema.type === 'array') return many(() => sampleOf(schema.items, samples));
  if (schema.type !== 'object') return samples[schema.type](schema);
  const members = schema.properties
    ? Object.entries(schema.properties).filter(
        ([name, member]) => name !== 'Body' && !samples.omits?.(name, member, schema.required),
      )
    : many((_, index) => [`Name-ü-${index}`, schema.additionalProperties]);
  return Object.fromEntries(members.map(([name, member]) => [name, sampleOf(member, samples)]));
}

function messageOf(operation, shape, samples) {
  const message = sampleOf(shape.schema, samples);
  if (operation.takesBody || operation.returnsBody)
    for (const name of Object.keys(message)) message[name] = ofContent[name] ?? message[name];
  return message;
}

/** The members of an upload exclude each other, so each gets a request of its own. */
function requestsOf(operation, samples) {
  const all = Object.entries(messageOf(operation, operation.request, samples));
  if (!operation.takesBody) return [Object.fromEntries(all)];
  const required = all.filter(([name]) => operation.request.schema.required.includes(name));
  return all.map((member) => Object.fromEntries([...required, member]));
}

/** Lists `path: value` for each leaf, with paths in the spelling that both clients share. */
function leavesOf(value, path = '') {
  const members = typeof value === 'object' ? Object.entries(value) : [];
  if (members.length === 0) return [`${path}: ${JSON.stringify(value)}`];
  return members.flatMap(([name, member]) =>
    leavesOf(member, `${path}.${name.replaceAll('_', '').toLowerCase()}`),
  );
}

/** Members that a client may use itself: the length of a body, and how Go's iterator polls. */
const CONSUMED = {
  request: /^((PutObject|UploadPart) \.contentlength|Watch \.waitms):/,
  reply: /^Watch \.(istruncated|encodingtype|requestcharged):/,
};

/** Lists what the node or the caller has not received. */
function lostOf({ name }, direction, actual, expected) {
  const found = new Set(leavesOf(actual));
  return leavesOf(expected)
    .filter((leaf) => !found.has(leaf) && leaf !== ': {}')
    .map((leaf) => `${name} ${leaf}`)
    .filter((line) => !CONSUMED[direction].test(line));
}

describeEachClient((startDriver) => {
  let driver;
  beforeAll(async () => {
    driver = await startDriver({ NATS_URL: nats.server.url, PREDASTORE_ACCOUNT: CONTEXT.accountId });
  }, 300_000);
  afterAll(() => driver?.close());

  async function call(operation, input, headers = {}) {
    reply = { result: messageOf(operation, operation.reply, SAMPLES.distinct), headers };
    received = undefined;
    const body = operation.takesBody ? { file: join(directory, 'content'), kind: 'bytes' } : undefined;
    return driver.start(operation.name, input, { body }).done;
  }

  test.each(Object.keys(SAMPLES))('sends every field of every request, with %s values', async (kind) => {
    const faults = [];
    for (const operation of OPERATIONS)
      for (const input of requestsOf(operation, SAMPLES[kind])) {
        const { error } = await call(operation, input);
        const expected = withoutAbsent(input, operation.request);
        if (error) faults.push(`${operation.name}: ${error.message}`);
        else faults.push(...lostOf(operation, 'request', received.parameters, expected));
        if (received?.content?.equals(CONTENT) === false) faults.push(`${operation.name}: the body`);
      }
    expect(faults).toEqual([]);
  });

  test('begins the upload of a long stream with every field that describes the object', async () => {
    const { PutObject: put, CreateMultipartUpload: create } = operations;
    // The client chooses the checksum of the parts, and sends a replica in one request.
    const describes = ([name]) =>
      name in create.request.schema.properties && !/^(Checksum|Replica)/.test(name);
    const input = Object.fromEntries(
      Object.entries(messageOf(put, put.request, SAMPLES.distinct)).filter(describes),
    );
    const requests = (creations = []);
    await driver.start('PutObject', input, { body: { file: join(directory, 'long'), kind: 'stream' } }).done;
    creations = undefined;
    expect(requests.map(({ name }) => name)).toEqual([create.name]);
    expect(lostOf(create, 'request', requests[0].parameters, input)).toEqual([]);
  });

  test('returns every field of every reply', async () => {
    const faults = [];
    for (const operation of OPERATIONS) {
      const { output, error } = await call(operation, requestsOf(operation, SAMPLES.distinct)[0]);
      if (error) faults.push(`${operation.name}: ${error.message}`);
      else faults.push(...lostOf(operation, 'reply', output, reply.result));
    }
    expect(faults).toEqual([]);
  });

  test.each(
    OPERATIONS.flatMap((operation) =>
      operation.replyHeaders.filter((name) => name in WARNINGS).map((name) => [name, operation.name]),
    ),
  )('reports the warning %s of %s', async (header, name) => {
    const [member, value] = WARNINGS[header];
    const [input] = requestsOf(operations[name], SAMPLES.distinct);
    expect(await call(operations[name], input, { [header]: String(value) })).toMatchObject({
      warnings: { [member]: value },
    });
    expect((await call(operations[name], input)).warnings).toBeUndefined();
  });
});
