// `predastore class` lists, defines, applies and removes storage classes, and sets the default of a bucket.

import { DISK_KINDS } from '../../../base/core/disk-kind.ts';
import { SHARDS_MAX } from '../../../base/core/limits.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { STORAGE_CLASSES } from '../../../contracts/storage-classes.ts';
import type { Input } from '../command-table.ts';
import { CommandError, EXIT, misuse, report } from '../command.ts';
import { amountText, classLines, progressLines } from './class-text.ts';
import { printReply, withCalls, type NodeCalls } from './node-calls.ts';
import { codeOf } from './rs.ts';
import { waitUntil } from './wait-until.ts';

const COUNTING = 'Counting the stored objects.';

type Request = RequestOf<'AdminStorageClasses'>;
type Reply = ReplyOf<'AdminStorageClasses'>;
type Flags = Input<'class'>['flags'];

export function storageClass(input: Input<'class'>): Promise<number> {
  const { subcommand: action, flags } = input;
  if (action === 'default') return bucketDefault(input);
  const request = requestOf(input);
  return withCalls(input, async (calls) => {
    if (action === 'apply' || action === 'remove') return move(calls, request, flags);
    let reply = await calls.askAny('AdminStorageClasses', request);
    await waitUntil(async () => {
      if (!isCounted(reply)) reply = await calls.askAny('AdminStorageClasses', {});
      return isCounted(reply) ? undefined : COUNTING;
    });
    report(flags, reply, classLines(reply));
    return EXIT.ok;
  });
}

function isCounted({ classes }: Reply): boolean {
  return classes.every(({ pending, moves, transitions }) => !pending || (moves && transitions) !== undefined);
}

function bucketDefault(input: Input<'class'>): Promise<number> {
  const [bucket = '', name] = input.args;
  const request: Request = { action: 'default', bucket, ...(name !== undefined && { name: nameOf(name) }) };
  return printReply(input, 'AdminStorageClasses', request, ({ default_class: stored = 'STANDARD' }) => [
    `New objects in ${bucket} get the class ${stored} unless the request names another. Stored objects keep theirs.`,
  ]);
}

function requestOf({ subcommand: action, flags, args: [name = ''] }: Input<'class'>): Request {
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
  if (code !== undefined && copies !== undefined) throw misuse('Give either --code or --copies.');
  return {
    kind,
    ...(code !== undefined && codeOf(code, 'predastore class set STANDARD_IA --kind hdd --code 4+2')),
    ...(copies !== undefined && copiesOf(copies)),
    ...(overflow !== undefined && { overflow: nameOf(overflow) }),
  };
}

function copiesOf(text: string): Request {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= SHARDS_MAX)
    return { data_shards: 1, parity_shards: Number(text) - 1 };
  throw misuse(`${JSON.stringify(text)} is not a number of copies. Give one from 1 to ${SHARDS_MAX}.`);
}

function nameOf(text: string): (typeof STORAGE_CLASSES)[number] {
  const name = STORAGE_CLASSES.find((known) => known === text);
  if (name !== undefined) return name;
  throw misuse(`${JSON.stringify(text)} is not a storage class. Use one of ${STORAGE_CLASSES.join(', ')}.`);
}

/** Applies or removes a class. A node changes nothing until it has counted what moves. */
async function move(calls: NodeCalls, request: Request, flags: Flags): Promise<number> {
  let reply = await calls.askAny('AdminStorageClasses', request);
  await waitUntil(async () => {
    if (reply.change?.moves === undefined) reply = await calls.askAny('AdminStorageClasses', request);
    return reply.change?.moves === undefined ? COUNTING : undefined;
  });
  const { change = { done: false } } = reply;
  const { name = '' } = request;
  if (!change.done) {
    const cause = `Removing ${name} would move ${amountText(change.moves)}, so nothing has changed`;
    throw misuse(`${cause}. Repeat the command with --apply to accept that.`);
  }
  const hasTransitions = (change.transitions?.objects ?? 0) > 0;
  if (hasTransitions) await startTransitions(calls, flags);
  if (flags.wait === true) reply = { ...(await untilMoved(calls)), change };
  const outcome = request.action === 'apply' ? 'is applied' : 'has no definition any more';
  const more = hasTransitions ? `, and ${amountText(change.transitions)} by lifecycle rules` : '';
  const summary = `${name} ${outcome}. That moves ${amountText(change.moves)}${more}.`;
  report(flags, reply, [summary, ...classLines(reply)]);
  return EXIT.ok;
}

/** Without this request, the next lifecycle pass would start within a minute. */
async function startTransitions(calls: NodeCalls, { wait }: Flags): Promise<void> {
  const { lifecycle: before } = await calls.askAny('AdminMaintenance', { start: 'lifecycle' });
  if (wait !== true) return;
  await waitUntil(async () => {
    const { lifecycle } = await calls.askAny('AdminMaintenance', {});
    const hasEnded = lifecycle?.running === false && lifecycle.completed > (before?.completed ?? '');
    return hasEnded ? undefined : 'Waiting for the lifecycle pass.';
  });
}

async function untilMoved(calls: NodeCalls): Promise<Reply> {
  let reply: Reply = { classes: [] };
  await waitUntil(
    async () => {
      reply = await calls.askAny('AdminStorageClasses', {});
      const { remaining_objects: remaining, classes = [] } = reply.reencoding ?? {};
      if (classes.some(({ state }) => state === 'paused'))
        throw new CommandError(EXIT.failed, 'Moves are paused. Continue them with predastore rs resume.');
      if (remaining === undefined) return COUNTING;
      return classes.length === 0 ? undefined : progressLines(reply).join('\n');
    },
    { isCostly: true },
  );
  return reply;
}
