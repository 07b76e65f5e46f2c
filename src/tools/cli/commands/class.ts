// `predastore class` lists, defines, applies and removes storage classes, and `bucket class` sets the default
// of a bucket.

import { DISK_KINDS } from '../../../base/core/disk-kind.ts';
import { SHARDS_MAX } from '../../../base/core/limits.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { STORAGE_CLASSES, type StorageClassName } from '../../../contracts/storage-classes.ts';
import type { BUCKET_CLASS } from '../declarations/bucket.ts';
import type { CLASS } from '../declarations/class.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, report } from '../command.ts';
import { configFileOf } from '../local/config-file.ts';
import { actionOf } from './bucket-settings.ts';
import { changeSetting, type Comparison, type Values } from './change-setting.ts';
import { amountText, classLines, COUNTING } from './class-text.ts';
import { runTransitions, untilMoved, untilTransitioned } from './class-wait.ts';
import { printOutcome, withCalls, type NodeCalls } from './node-calls.ts';
import { codeOf } from './rs.ts';
import { waitUntil } from './wait-until.ts';
import { wholeNumberIn } from '../values/numbers.ts';

type Request = RequestOf<'AdminStorageClasses'>;
type Reply = ReplyOf<'AdminStorageClasses'>;
type Definition = Reply['classes'][number];
type Flags = Input<typeof CLASS>['flags'];

export function storageClass(input: Input<typeof CLASS>): Promise<number> {
  const { subcommand: action, flags } = input;
  const request = requestOf(input);
  return withCalls(input, async (calls) => {
    if (action === 'apply' || action === 'remove') return move(calls, request, input);
    let reply = await redefine(calls, request, input, () => calls.askAny('AdminStorageClasses', request));
    await waitUntil(async () => {
      if (!isCounted(reply)) reply = await calls.askAny('AdminStorageClasses', {});
      return isCounted(reply) ? undefined : COUNTING;
    });
    report(flags, reply, classLines(reply));
    return EXIT.ok;
  });
}

/** Runs `write`, and says which definition it has replaced or removed. */
function redefine(
  calls: NodeCalls,
  { action, name }: Request,
  input: Input<typeof CLASS>,
  write: () => Promise<Reply>,
): Promise<Reply> {
  if (action !== 'set' && action !== 'remove') return write();
  const find = ({ classes }: Reply): Definition | undefined => classes.find((one) => one.name === name);
  return changeSetting(input, {
    read: async () => find(await calls.askAny('AdminStorageClasses', {})),
    write,
    compare: (before, reply) => comparisonOf(before, find(reply), reply),
  });
}

function comparisonOf(before: Definition, after: Definition | undefined, { classes }: Reply): Comparison {
  // STANDARD has a code even without a definition, and a command that sets it must name a kind.
  const kind = before.kind ?? after?.kind;
  const valuesOf = (one: Definition): Values => ({
    '--kind': one.kind ?? (one === before ? kind : undefined),
    '--code': `${one.data_shards}+${one.parity_shards}`,
    '--overflow': one.overflow,
  });
  const parity = (after ?? classes.find(({ name }) => name === 'STANDARD'))?.parity_shards ?? 0;
  const isUnapplied = before.kind !== undefined && !before.pending && after?.pending !== false;
  const apply = `predastore class apply ${before.name}`;
  return {
    subject: `the class ${before.name}`,
    before: valuesOf(before),
    after: after === undefined ? {} : valuesOf(after),
    command: ['class', 'set', before.name],
    options: { '--force': before.parity_shards < parity },
    notes: isUnapplied ? [`The earlier definition was applied. After restoring it, run "${apply}".`] : [],
  };
}

function isCounted({ classes }: Reply): boolean {
  return classes.every(({ pending, moves, transitions }) => !pending || (moves && transitions) !== undefined);
}

export function bucketClass(input: Input<typeof BUCKET_CLASS>): Promise<number> {
  const [bucket = '', second] = input.args;
  // Both NAME and CLUSTER are optional.
  const isCluster = input.args.length === 2 && !isClass(second) && configFileOf(second ?? '') !== undefined;
  const [name, access] = isCluster ? [undefined, { ...input, cluster: second }] : [second, input];
  const action = actionOf(input.flags, []);
  if (action !== undefined && name !== undefined)
    throw misuse(`--${action} takes no class: leave it out, or leave out ${name}`);
  const wanted = action === 'clear' ? 'STANDARD' : name;
  const shown: Request = { action: 'default', bucket };
  const request = { ...shown, ...(wanted !== undefined && { name: nameOf(wanted) }) };
  return printOutcome(access, async (calls) => {
    const json = await changeSetting(access, {
      read: async () => request.name && (await calls.askAny('AdminStorageClasses', shown)).default_class,
      write: () => calls.askAny('AdminStorageClasses', request),
      compare: (before) => ({
        subject: `the bucket ${bucket}`,
        before: { 'the default class': before },
        after: { 'the default class': wanted },
        command: ['bucket', 'class', bucket, before],
      }),
    });
    const line = `New objects in ${bucket} get the class ${json.default_class ?? 'STANDARD'} unless the request names another. Stored objects keep theirs.`;
    return { json, lines: [line] };
  });
}

function requestOf({ subcommand: action, flags, args: [name = ''] }: Input<typeof CLASS>): Request {
  if (action === 'list') return {};
  return {
    action,
    name: nameOf(name),
    ...(action === 'set' && definitionOf(flags)),
    ...(flags.force === true && { force: true }),
    ...(flags.apply === true && { apply: true }),
  };
}

function definitionOf({ kind: given, code, copies, overflow }: Flags): Request {
  const kind = DISK_KINDS.find((known) => known === given);
  if (kind === undefined)
    throw misuse(`Name the kind of disk with --kind ${DISK_KINDS.join(' or --kind ')}.`);
  return {
    kind,
    ...(code !== undefined && codeOf('--code', code)),
    ...(copies !== undefined && copiesOf(copies)),
    ...(overflow !== undefined && { overflow: nameOf(overflow) }),
  };
}

function copiesOf(text: string): Request {
  return { data_shards: 1, parity_shards: wholeNumberIn('--copies', text, { min: 1, max: SHARDS_MAX }) - 1 };
}

function isClass(text: string | undefined): text is StorageClassName {
  return STORAGE_CLASSES.some((known) => known === text);
}

function nameOf(text: string): StorageClassName {
  if (isClass(text)) return text;
  throw misuse(`${JSON.stringify(text)} is not a storage class. Use one of ${STORAGE_CLASSES.join(', ')}.`);
}

/** Repeats the request, because a node changes nothing until it has counted what moves. */
async function whenCounted(calls: NodeCalls, request: Request): Promise<Reply> {
  let reply = await calls.askAny('AdminStorageClasses', request);
  await waitUntil(async () => {
    if (reply.change?.moves === undefined) reply = await calls.askAny('AdminStorageClasses', request);
    return reply.change?.moves === undefined ? COUNTING : undefined;
  });
  return reply;
}

/** Applies or removes a class. */
async function move(calls: NodeCalls, request: Request, input: Input<typeof CLASS>): Promise<number> {
  const { flags } = input;
  let reply = await redefine(calls, request, input, () => whenCounted(calls, request));
  const { change = { done: false } } = reply;
  const { name = 'STANDARD' } = request;
  if (!change.done) {
    const cause = `Removing ${name} would move ${amountText(change.moves)}, so nothing has changed`;
    throw misuse(`${cause}. Repeat the command with --apply to accept that.`);
  }
  const hasTransitions = (change.transitions?.objects ?? 0) > 0;
  if (hasTransitions) await runTransitions(calls, flags);
  if (hasTransitions && flags.wait === true) await untilTransitioned(calls, name);
  if (flags.wait === true) reply = { ...(await untilMoved(calls, name)), change };
  const outcome = request.action === 'apply' ? 'is applied' : 'has no definition any more';
  const more = hasTransitions ? `, and ${amountText(change.transitions)} by lifecycle rules` : '';
  const summary = `${name} ${outcome}. That moves ${amountText(change.moves)}${more}.`;
  report(flags, reply, [summary, ...classLines(reply)]);
  return EXIT.ok;
}
