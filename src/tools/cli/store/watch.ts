// `predastore watch` prints the changes of a bucket or prefix until it is interrupted.
//
// With --json it prints every event of the client's iterator, including the positions. Otherwise it prints
// one line for each change, and the last position on standard error when it ends.

import type { MirrorEvent, WatchInput } from '../../../net/client/index.ts';
import type { S3Error } from '../../../contracts/s3-errors.ts';
import type { WATCH } from '../declarations/watch.ts';
import type { Input } from '../input.ts';
import { parseLocation, show } from './location.ts';
import { result, type Output } from './output.ts';
import { withStore } from './store-command.ts';

export function watch(input: Input<typeof WATCH>): Promise<number> {
  const location = parseLocation(input.args[0], 'bucket or prefix');
  const { since, list, versions } = input.flags;
  const request: WatchInput = {
    Bucket: location.bucket,
    Prefix: location.key,
    ...(since !== undefined && { Since: since }),
    ...(versions === true && { IncludeVersions: true }),
  };
  return withStore(input, async ({ store, output }) => {
    const interrupted = new AbortController();
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interrupted.abort());
    const onRetry = ({ message, code }: S3Error): void => output.log(`predastore: ${message} (${code})`);
    const options = { signal: interrupted.signal, onRetry };
    const events =
      list === true ? store.listAndWatch(request, options) : store.watchChanges(request, options);
    await printEvents(output, events, show(location));
  });
}

async function printEvents(output: Output, events: AsyncIterable<MirrorEvent>, name: string): Promise<void> {
  let position: string | undefined;
  try {
    for await (const event of events) {
      if (output.json || event.Type !== 'progress') await result(output, event, lineOf(event));
      const next = event.Type === 'reset' ? undefined : event.Position;
      if (position === undefined && next !== undefined && !output.json) output.log(`Watching ${name}.`);
      position = next;
    }
  } finally {
    if (position !== undefined && !output.json) output.log(`Stopped at --since ${position}`);
  }
}

function lineOf(event: MirrorEvent): string {
  if (event.Type === 'reset' || event.Type === 'progress') return event.Type;
  const { Type, VersionId, Key } = event;
  return VersionId === undefined ? `${Type.padEnd(6)}  ${Key}` : `${Type.padEnd(13)}  ${VersionId}  ${Key}`;
}
