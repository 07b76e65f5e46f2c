// Defines the NATS subjects that each role may publish and subscribe to. The permissions are rendered for
// `nats.conf` or as `nsc` commands, for the embedded servers and for external ones.
//
// Invariants:
//   1. The NATS server denies everything that is not listed.
//   2. Only nodes answer requests and write records, journals or events. No role can subscribe to the
//      replies of another role, except that the debug key is also an operator's.
//   3. Wildcards are whole tokens, because NATS treats `_INBOX*` as a literal.
//   4. The client role has no access to JetStream, which sends its replies to any subject that the caller
//      names, including those of the metadata. Operators and gateways can read streams, so their keys must be
//      protected like a node's key.
//   5. Besides nodes, only the debug key receives requests. It can neither reply nor join a queue group, so
//      it gets copies. NATS still counts any subscriber as a responder, which no permission can prevent.

import { IAM_BUCKETS } from '../../auth/iam/records.ts';
import type { DebugRole, NatsRole } from '../../net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX } from '../../net/client/environment.ts';

export const NATS_ROLES: readonly NatsRole[] = ['node', 'gateway', 'client', 'operator'];

/** The inbox prefix of each role. */
export const INBOX_PREFIX: Readonly<Record<NatsRole, string>> = {
  node: '_INBOX_node',
  gateway: '_INBOX_gateway',
  client: CLIENT_INBOX_PREFIX,
  operator: '_INBOX_operator',
};

interface NatsPermissions {
  readonly publish: readonly string[];
  readonly subscribe: readonly string[];
  /** Exceptions from `subscribe`. The server also withholds them from a subscription with wildcards. */
  readonly withheld?: readonly string[];
}

/** The client tokens of renames. */
const TOKEN_STREAM = 'KV_s3_tokens';
/** The streams that nodes create and maintain. */
export const OWN_STREAMS = [
  'KV_s3',
  'KV_s3_answers',
  'KV_s3_events',
  TOKEN_STREAM,
  'S3_REPAIR',
  'S3_EVENTS',
  'S3_WEBHOOKS',
];

const IAM_STREAMS = Object.values(IAM_BUCKETS).map((bucket) => `KV_${bucket}`);
/** Operations and their old names, discovery, and the pieces of body streams. */
const CALLS = ['s3.*', 's3.multipart.*', 's3.io.>', '$SRV.>'];

/** The subjects for inspecting and consuming a stream, without changing it. */
function followed(stream: string): readonly string[] {
  return [
    `$JS.API.STREAM.INFO.${stream}`,
    `$JS.API.STREAM.MSG.GET.${stream}`,
    `$JS.API.CONSUMER.CREATE.${stream}`,
    `$JS.API.CONSUMER.CREATE.${stream}.>`,
    `$JS.API.CONSUMER.INFO.${stream}.>`,
    `$JS.API.CONSUMER.MSG.NEXT.${stream}.>`,
    `$JS.API.CONSUMER.DELETE.${stream}.>`,
  ];
}

function owned(stream: string): readonly string[] {
  return [
    ...followed(stream),
    `$JS.API.STREAM.CREATE.${stream}`,
    `$JS.API.STREAM.UPDATE.${stream}`,
    `$JS.API.STREAM.PURGE.${stream}`,
    `$JS.API.CONSUMER.DURABLE.CREATE.${stream}.>`,
    `$JS.ACK.${stream}.>`,
    // Since nats-server 2.14, the domain and account precede the stream name.
    `$JS.ACK.*.*.${stream}.>`,
  ];
}

const PERMISSIONS: Readonly<Record<NatsRole, NatsPermissions>> = {
  node: {
    publish: [
      's3.>',
      '$SRV.>',
      // Replies: to the other roles, and to any other client with credentials for the same account.
      '_INBOX.>',
      ...Object.values(INBOX_PREFIX).map((prefix) => `${prefix}.>`),
      ...OWN_STREAMS.flatMap((stream) => (stream.startsWith('KV_') ? `$KV.${stream.slice(3)}.>` : [])),
      // Lets a node check whether Spinifex answers this subject.
      'spinifex.storage.config',
      '$JS.API.INFO',
      ...OWN_STREAMS.flatMap(owned),
      '$JS.API.STREAM.MSG.DELETE.S3_WEBHOOKS',
      ...IAM_STREAMS.flatMap(followed),
    ],
    subscribe: [
      's3.>',
      '$SRV.>',
      `${INBOX_PREFIX.node}.>`,
      'spinifex.storage.config',
      '$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.*',
    ],
  },
  gateway: {
    publish: [...CALLS, 's3.node.>', '$JS.API.INFO', ...IAM_STREAMS.flatMap(followed)],
    subscribe: [`${INBOX_PREFIX.gateway}.>`],
  },
  client: {
    publish: CALLS,
    subscribe: [`${INBOX_PREFIX.client}.>`, 's3.events.>'],
  },
  operator: {
    publish: [
      ...CALLS,
      's3.node.>',
      's3.admin.>',
      'spinifex.storage.config',
      '$JS.API.INFO',
      '$JS.API.STREAM.NAMES',
      '$JS.API.STREAM.LIST',
      ...OWN_STREAMS.flatMap((stream) => [
        ...followed(stream),
        `$JS.API.CONSUMER.LIST.${stream}`,
        `$JS.API.CONSUMER.NAMES.${stream}`,
      ]),
      // Consumers of events must be able to acknowledge them.
      '$JS.ACK.S3_EVENTS.>',
      '$JS.ACK.*.*.S3_EVENTS.>',
    ],
    subscribe: [`${INBOX_PREFIX.operator}.>`, 's3.events.>'],
  },
};

/**
 * The subjects below `s3.` that carry no S3 requests or events. They would hide the requests in a terminal,
 * and some carry keys or whole bodies.
 */
const INTERNAL_FAMILIES = `admin applied clock digest farewell gateways held-disk inbox io journal key-use
  keycopy layout layout-wanted lease-holder logflush logins losses members pace pinned rates recover relay
  room settings stored streams superseded traffic unused view webhooks`.split(/\s+/);
/** A subject and a queue group. A member of the nodes' group would take requests away from them. */
const ANY_QUEUE_GROUP = '> >';
/** The requests for a server's state. None of them changes it. */
const SERVER_REPORTS = ['CONNZ', 'HEALTHZ', 'IDZ', 'JSZ', 'ROUTEZ', 'STATSZ', 'SUBSZ', 'VARZ'];

/** Both keys use the inboxes of operators, to which nodes may already reply. */
const DEBUG_PERMISSIONS: Readonly<Record<DebugRole, NatsPermissions>> = {
  debug: {
    publish: PERMISSIONS.operator.publish,
    subscribe: [`${INBOX_PREFIX.operator}.>`, 's3.>'],
    withheld: [ANY_QUEUE_GROUP, ...INTERNAL_FAMILIES.map((family) => `s3.${family}.>`)],
  },
  'debug-system': {
    publish: ['$SYS.REQ.SERVER.PING', ...SERVER_REPORTS.map((report) => `$SYS.REQ.SERVER.*.${report}`)],
    subscribe: [`${INBOX_PREFIX.operator}.>`],
  },
};

/** The value of `permissions` in nats.conf. */
export function permissionsConf(role: NatsRole | DebugRole, indent = ''): string {
  const list = (subjects: readonly string[]): string =>
    subjects.map((subject) => `${indent}    ${JSON.stringify(subject)}`).join('\n');
  const { publish, subscribe, withheld } = { ...PERMISSIONS, ...DEBUG_PERMISSIONS }[role];
  const deny = withheld === undefined ? '' : `, deny: [\n${list(withheld)}\n${indent}  ]`;
  return `{
${indent}  publish: { allow: [
${list(publish)}
${indent}  ] }
${indent}  subscribe: { allow: [
${list(subscribe)}
${indent}  ]${deny} }
${indent}}`;
}

/** The `nsc` command that creates a user of this role in a NATS system that uses JWTs. */
export function nscCommand(role: NatsRole): string {
  const { publish, subscribe } = PERMISSIONS[role];
  const option = (name: string, subjects: readonly string[]): string => `  --${name} '${subjects.join(',')}'`;
  return [
    `nsc add user --name predastore-${role}`,
    option('allow-pub', publish),
    option('allow-sub', subscribe),
  ].join(' \\\n');
}
