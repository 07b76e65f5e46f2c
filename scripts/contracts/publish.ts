// Generates the published contracts from the declarations of the operations: a JSON Schema for each message
// (schemas/), and AsyncAPI documents for the subjects (subjects/). The documents of streams, events and
// Spinifex are handwritten.

import { format } from 'prettier';
import { MESSAGES } from '../../src/contracts/messages.ts';
import {
  operationNames,
  operations,
  type OperationDescription,
  type OperationName,
} from '../../src/contracts/operations.ts';
import type { S3ErrorCode } from '../../src/contracts/s3-errors.ts';
import type { JsonObject } from './sources.ts';
import { messageTraits } from './message-traits.ts';

interface Family {
  readonly title: string;
  readonly description: string;
  readonly has: (name: OperationName) => boolean;
}

const CONVENTIONS = '`null` counts as absent; unknown fields are refused; names are case-exact.';
const QUESTIONS =
  'No queue group: on the general subject every node answers. Guard these subjects with NATS permissions.';

/** The documents by their names in subjects/. The last one takes all remaining operations. */
const FAMILIES: Readonly<Record<string, Family>> = {
  's3-access': {
    title: 'access to buckets and objects',
    description:
      'Bucket policies, public-access blocks, ownership controls and access control lists. docs/reference/iam.md says how they decide together.',
    has: (name) => /Policy|PublicAccessBlock|OwnershipControls|Acl$/.test(name),
  },
  's3-admin': {
    title: 'administration',
    description: `Questions to nodes. ${QUESTIONS}`,
    has: (name) => name === 'AdminStatus',
  },
  's3-maintenance': {
    title: 'maintenance',
    description: `What nodes do for their shards. ${QUESTIONS}`,
    has: (name) => name.startsWith('Admin'),
  },
  's3-object-lock': {
    title: 'object lock',
    description: 'Retention and legal holds of versions. Conventions are those of the S3 operations.',
    has: (name) => /ObjectLock|Retention|LegalHold/.test(name),
  },
  's3-versions': {
    title: 'versions and tags of objects',
    description:
      'Versioning of buckets, listing of versions, tags of objects. Conventions are those of the S3 operations.',
    has: (name) => /Versioning|ObjectVersions|ObjectTagging/.test(name),
  },
  's3-bucket-settings': {
    title: 'settings of buckets',
    description: `Every S3 operation on a sub-resource of a bucket as request and reply. ${CONVENTIONS}`,
    has: (name) =>
      (/^(Get|Put|Delete)Bucket./.test(name) && name !== 'GetBucketLocation') ||
      /^(OptionsObject|(Tag|Untag)Resource)$/.test(name),
  },
  's3-operations': {
    title: 'S3 operations',
    description: `Every S3 operation as request and reply. ${CONVENTIONS} Bodies travel inline (\`Body\` in base64, or raw beside \`S3-Params\`) up to 512 KiB, and as a stream on the subjects below \`s3.io.\` beyond.`,
    has: () => true,
  },
};

/** The errors that every operation may return. */
const COMMON_ERRORS: readonly S3ErrorCode[] = [
  'AccessDenied',
  'InternalError',
  'InvalidRequest',
  'RequestTimeout',
  'ServiceUnavailable',
  'SlowDown',
  'ValidationError',
];

/** Maps each path below the root to the text of the file. */
export async function renderPublished(): Promise<ReadonlyMap<string, string>> {
  const files = new Map<string, JsonObject>();
  for (const name of operationNames) {
    const { subject, about, request, reply, requestSchema, replySchema } = operations[name];
    const does = about.charAt(0).toLowerCase() + about.slice(1);
    const told = `Request on \`${subject}\`: ${does}`;
    files.set(
      `schemas/${requestSchema}.json`,
      published(requestSchema, `${name}Request`, told, request.schema),
    );
    const answer = `Reply on \`${subject}\`.`;
    files.set(`schemas/${replySchema}.json`, published(replySchema, `${name}Reply`, answer, reply.schema));
  }
  for (const { id, typeName, about, shape } of MESSAGES)
    files.set(`schemas/${id}.json`, published(id, typeName, about, shape.schema));
  const left = new Set(operationNames);
  for (const [file, family] of Object.entries(FAMILIES)) {
    const own = [...left].filter(family.has);
    for (const name of own) left.delete(name);
    files.set(
      `subjects/${file}.asyncapi.json`,
      familyDocument(
        family,
        own.map((name) => operations[name]),
      ),
    );
  }
  const texts = [...files].map(async ([file, content]): Promise<[string, string]> => {
    return [file, await format(JSON.stringify(content, null, 2), { parser: 'json', printWidth: 110 })];
  });
  return new Map(await Promise.all(texts));
}

function published(id: string, typeName: string, description: string, schema: JsonObject): JsonObject {
  const { type, ...rest } = schema;
  return {
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    $id: `urn:predastore:schema:${id}`,
    title: `io.predastore.s3.v1.${typeName}`,
    description,
    type,
    ...rest,
  };
}

function familyDocument(family: Family, members: readonly OperationDescription[]): JsonObject {
  const channels = members.flatMap((operation) => channelsOf(operation));
  const replies = members.map(({ name }) => [name, ref('components/messages', `${name}Reply`)]);
  const isAdmin = members.every(({ name }) => name.startsWith('Admin'));
  return {
    asyncapi: '3.0.0',
    info: {
      title: `Predastore: ${family.title} over NATS`,
      version: '1.0.0',
      description: family.description,
    },
    defaultContentType: 'application/json',
    channels: {
      ...Object.fromEntries(channels),
      Reply: {
        address: null,
        description: "The caller's inbox.",
        messages: { ...Object.fromEntries(replies), Error: ref('components/messages', 'Error') },
      },
    },
    operations: Object.fromEntries(members.flatMap((operation) => operationsOf(operation))),
    components: {
      parameters: { nodeId: { description: 'Id of a node, 1 to 65535, as in the configuration.' } },
      replyAddresses: {
        inbox: {
          description: 'The reply subject of the NATS message.',
          location: '$message.header#/reply-to',
        },
      },
      messageTraits: messageTraits(isAdmin),
      messages: { ...Object.fromEntries(members.flatMap(messagesOf)), Error: errorMessage() },
    },
  };
}

function channelsOf({ name, subject, nodeSubject, about }: OperationDescription): [string, JsonObject][] {
  const messages = { request: ref('components/messages', `${name}Request`) };
  const parameters = { nodeId: ref('components/parameters', 'nodeId') };
  return [
    [name, { address: subject, description: about, messages }],
    [
      `${name}AtNode`,
      { address: nodeSubject, description: `Sends ${name} to one chosen node.`, parameters, messages },
    ],
  ];
}

function operationsOf(operation: OperationDescription): [string, JsonObject][] {
  const { name, queueGroup, aliases, takesBody, returnsBody, readOnly, replyHeaders, errors } = operation;
  const reply = {
    address: ref('components/replyAddresses', 'inbox'),
    channel: ref('channels', 'Reply'),
    messages: [ref('channels/Reply/messages', name), ref('channels/Reply/messages', 'Error')],
  };
  const heardOn = (channel: string): JsonObject => ({
    action: 'receive',
    channel: ref('channels', channel),
    messages: [ref(`channels/${channel}/messages`, 'request')],
  });
  const queue =
    queueGroup === undefined ? {} : { bindings: { nats: { queue: queueGroup, bindingVersion: '0.1.0' } } };
  const own = { aliases, takesBody, returnsBody, readOnly, replyHeaders, errors };
  return [
    [name, { ...heardOn(name), ...queue, reply, 'x-predastore': own }],
    [`${name}AtNode`, { ...heardOn(`${name}AtNode`), reply }],
  ];
}

function messagesOf({ name, requestSchema, replySchema }: OperationDescription): [string, JsonObject][] {
  const message = (typeName: string, trait: string, schema: string): [string, JsonObject] => [
    typeName,
    { name: typeName, traits: [ref('components/messageTraits', trait)], payload: payloadOf(schema) },
  ];
  return [message(`${name}Request`, 'request', requestSchema), message(`${name}Reply`, 'reply', replySchema)];
}

function errorMessage(): JsonObject {
  return {
    name: 'Error',
    traits: [ref('components/messageTraits', 'error')],
    payload: payloadOf('error.v1'),
    'x-predastore': { errors: COMMON_ERRORS },
  };
}

function payloadOf(schema: string): JsonObject {
  const schemaFormat = 'application/schema+json;version=2020-12';
  return { schemaFormat, schema: { $ref: `../schemas/${schema}.json` } };
}

function ref(place: string, name: string): { readonly $ref: string } {
  return { $ref: `#/${place}/${name}` };
}
