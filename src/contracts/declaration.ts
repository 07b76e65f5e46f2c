// Defines `operation()`, which declares an operation once, in operations/. NATS subjects, schemas, types,
// validators, HTTP routes and permissions all derive from that declaration.

import { assert } from '../base/core/assert.ts';
import { singleAction, type Actions } from './admin-actions.ts';
import type { S3ErrorCode } from './s3-errors.ts';
import { object, type Fitting, type Members, type Shape } from './shape.ts';

/** What the request pipeline (s3/service/pipeline.ts) needs to know. It follows from the declared kind. */
interface Traits {
  /** It changes nothing, so a caller may repeat it, also at another node. */
  readonly readOnly: boolean;
  /** It accepts the name of a snapshot as its bucket. */
  readonly readsSnapshots?: true;
  /** Its reply describes one object, with its size. A lease may answer it. */
  readonly readsObject?: true;
  /** Its reply reveals the objects under `Prefix`. */
  readonly listsKeys?: true;
  /** It may wait for long. Its caller is authenticated again afterwards, and its duration is no latency. */
  readonly longPoll?: true;
  /** It is refused while the metadata store is full. */
  readonly addsRecords?: true;
  /**
   * No deletion or protection depends on it, so it is refused while the disks under the metadata are full,
   * and while other changes are.
   */
  readonly needsDiskRoom?: true;
  /**
   * Its reply need not wait until the view has this node's commits. PutObject of a write-once key has already
   * waited (objects/commit/bucket-condition.ts), and UploadPart changes no object.
   */
  readonly skipsCommitWait?: true;
  /** Its reply reveals the state of access keys other than the caller's. */
  readonly revealsAccessKeys?: true;
}

/** The traits that do not follow from the kind. */
interface OwnTraits {
  /**
   * Its reply contains credentials. They are issued from a current view, and are not stored for idempotent
   * retries. The gateway sends them over plain HTTP only where it also accepts SSE-C keys that way.
   */
  readonly returnsSecret?: true | undefined;
  /** With it, a session could give itself access that never expires. */
  readonly grantsAccess?: true | undefined;
  /**
   * It can take access away, so it is not refused for lack of space or under load
   * (s3/service/access/revocation-room.ts, net/admission/revocation-passes.ts). An operation with `actions`
   * does not declare it, but gives those actions the effect `withdrawal`.
   */
  readonly withdrawsAccess?: true | undefined;
  /**
   * The gateway ignores unknown query parameters, as AWS does. Clients add those of other stores (MinIO's
   * `metadata=true`), and browsers add cache busters.
   */
  readonly ignoresUnknown?: true | undefined;
  /** Its HTTP replies name the bucket's region in a header, even errors, because a HEAD reply has no body. */
  readonly namesRegion?: true | undefined;
}

const KINDS = {
  read: { readOnly: true },
  // For a snapshot, an operation that reads a bucket setting answers with the current one of the source.
  'read-bucket-or-snapshot': { readOnly: true, readsSnapshots: true },
  'read-object': { readOnly: true, readsSnapshots: true, readsObject: true },
  // ListMultipartUploads is one, because an upload that has left the list may have replaced an object.
  'list-objects': { readOnly: true, readsSnapshots: true, listsKeys: true },
  watch: { readOnly: true, listsKeys: true, longPoll: true },
  'read-access-keys': { readOnly: true, revealsAccessKeys: true },
  change: { readOnly: false },
  edit: { readOnly: false, needsDiskRoom: true },
  'change-access-keys': { readOnly: false, revealsAccessKeys: true },
  create: { readOnly: false, addsRecords: true },
  upload: { readOnly: false, addsRecords: true, skipsCommitWait: true },
} as const satisfies Record<string, Traits>;

/** An operation that creates something with an owner must say whether anonymous callers may use it. */
type Declaration = Fields &
  ({ readonly kind: Exclude<keyof typeof KINDS, 'create'> } | { readonly needsAccount: string | false });

interface Fields extends OwnTraits {
  readonly kind: keyof typeof KINDS;
  /** AWS's message, if anonymous callers are refused first, whatever policies and ACLs allow. */
  readonly needsAccount?: string | false;
  /**
   * A gateway calls the node in its own process without a message
   * (docs/internals/decisions/0006-direct-calls.md).
   */
  readonly direct?: true;
  /** One sentence that describes the operation to callers. */
  readonly about: string;
  /** A note for docs/reference/s3-compatibility.md. `partly` says what is missing. */
  readonly support?: { readonly remark: string } | { readonly partly: string };
  /** Default: `s3.<name>`. */
  readonly subject?: string;
  /** Additional subjects that earlier documentation named. */
  readonly aliases?: readonly string[];
  /** Every node answers on the general subject. Otherwise only one does. */
  readonly everyNode?: true;
  /** The HTTP method, level and sub-resource. Absent: the operation is available only over NATS. */
  readonly http?: string;
  /** The root element of the reply document, unless a single member is the document. */
  readonly replyDocument?: string;
  /** The HTTP status of a successful reply. Default: 200, or 204 for a deletion. */
  readonly status?: 202 | 204;
  /** The permission that it needs; some requests need more (required-actions.ts). */
  readonly action?: string;
  readonly takesBody?: true;
  readonly returnsBody?: true;
  /** Additional headers that a reply may carry. */
  readonly replyHeaders?: readonly string[];
  /** Its errors in addition to `COMMON_ERRORS` of scripts/contracts/publish.ts. */
  readonly errors: readonly S3ErrorCode[];
  /** For an admin operation that does not always make the same change. Default: one action, of its kind. */
  readonly actions?: Actions;
  readonly request: Members;
  readonly reply: Members;
}

export interface DescribedOperation<Name extends string = string, Request = unknown, Reply = unknown>
  extends Traits, OwnTraits {
  /** AWS names in PascalCase, and `AdminStatus`. */
  readonly name: Name;
  readonly about: string;
  readonly support?: Declaration['support'];
  /** Subject that any node may answer. */
  readonly subject: string;
  /** The same operation at one node, with `{nodeId}` for its id. */
  readonly nodeSubject: string;
  readonly aliases: readonly string[];
  /** Absent: every node answers on the general subject. */
  readonly queueGroup?: string;
  readonly http?: string;
  readonly replyDocument?: string;
  readonly status: number;
  readonly action?: string;
  readonly needsAccount: string | false;
  readonly direct: boolean;
  readonly takesBody: boolean;
  readonly returnsBody: boolean;
  readonly replyHeaders: readonly string[];
  readonly errors: readonly S3ErrorCode[];
  /** Only admin operations have them. */
  readonly actions?: Actions;
  readonly request: Shape<Request>;
  readonly reply: Shape<Reply>;
  /** The names of the request and reply schemas in schemas/. */
  readonly requestSchema: string;
  readonly replySchema: string;
}

const QUEUE_GROUP = 'predastore';

/** A description with the types that its declaration fixes. */
export interface DeclaredOperation<Name extends string, D extends Declaration> extends DescribedOperation<
  Name,
  Fitting<D['request']>,
  Fitting<D['reply']>
> {
  readonly takesBody: D['takesBody'] extends true ? true : false;
  readonly returnsBody: D['returnsBody'] extends true ? true : false;
}

export function operation<const Name extends string, const D extends Declaration>(
  name: Name,
  declaration: D,
): DeclaredOperation<Name, D> {
  const { subject = `s3.${name.toLowerCase()}`, everyNode, about, support, errors, action } = declaration;
  const { returnsSecret, grantsAccess, ignoresUnknown, namesRegion } = declaration;
  const description: DescribedOperation<Name> = {
    name,
    about,
    ...(support === undefined ? {} : { support }),
    subject,
    nodeSubject: nodeSubjectOf(subject),
    aliases: declaration.aliases ?? [],
    ...(everyNode === true ? {} : { queueGroup: QUEUE_GROUP }),
    ...inHttp(declaration),
    ...(action === undefined ? {} : { action }),
    ...KINDS[declaration.kind],
    needsAccount: declaration.needsAccount ?? false,
    direct: declaration.direct ?? false,
    returnsSecret,
    grantsAccess,
    withdrawsAccess: mayWithdraw(name, declaration),
    ignoresUnknown,
    namesRegion,
    takesBody: declaration.takesBody ?? false,
    returnsBody: declaration.returnsBody ?? false,
    replyHeaders: declaration.replyHeaders ?? [],
    errors,
    ...(subject.startsWith('s3.admin.') && { actions: actionsOf(name, declaration) }),
    request: object(declaration.request),
    reply: object(declaration.reply),
    requestSchema: `${kebabCase(name)}.request.v1`,
    replySchema: `${kebabCase(name)}.reply.v1`,
  };
  // The cast is safe because the types are derived from the same declaration.
  return description as DeclaredOperation<Name, D>;
}

/** The only action of `AdminRevokeKey` is `revoke-key`. */
function actionsOf(name: string, { actions, kind, withdrawsAccess }: Declaration): Actions {
  const change = withdrawsAccess === true ? 'withdrawal' : 'change';
  return (
    actions ?? singleAction(kebabCase(name.replace(/^Admin/, '')), KINDS[kind].readOnly ? 'read' : change)
  );
}

function mayWithdraw(name: string, { actions, withdrawsAccess }: Declaration): true | undefined {
  if (actions === undefined) return withdrawsAccess;
  assert(withdrawsAccess === undefined, `${name} declares its withdrawals only in its actions`);
  return Object.values(actions.effects).includes('withdrawal') || undefined;
}

function nodeSubjectOf(subject: string): string {
  const [family, last] = subject.startsWith('s3.admin.')
    ? ['s3.admin', subject.slice(9)]
    : ['s3.node', subject.slice(3)];
  return `${family}.{nodeId}.${last}`;
}

function inHttp({
  http,
  replyDocument,
  status,
}: Declaration): Pick<DescribedOperation, 'http' | 'replyDocument' | 'status'> {
  const usual = http?.startsWith('DELETE') === true ? 204 : 200;
  return {
    ...(http === undefined ? {} : { http }),
    ...(replyDocument === undefined ? {} : { replyDocument }),
    status: status ?? usual,
  };
}

/** Converts `ListObjectsV2` to `list-objects-v2`. */
function kebabCase(name: string): string {
  return name.replace(/(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, '-').toLowerCase();
}
