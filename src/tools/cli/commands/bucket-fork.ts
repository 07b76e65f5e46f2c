// `predastore bucket fork` creates a bucket from a snapshot, or resumes an unfinished fork.

import { forkPages } from '../../../net/client/snapshot-pages.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { bytesText } from '../../../base/core/amounts.ts';
import { present } from '../../../base/core/assert.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import type { BUCKET_FORK } from '../declarations/bucket.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, report } from '../command.ts';
import { parseBucket } from '../store/location.ts';
import { holdWarner } from './hold-warning.ts';
import { logKeyErrors } from './key-errors.ts';
import { withSnapshotCalls } from './snapshot-calls.ts';

export function bucketFork(input: Input<typeof BUCKET_FORK>): Promise<number> {
  const { flags, args } = input;
  if (flags.snapshot === undefined)
    throw misuse('bucket fork needs --snapshot. `predastore snapshot list` shows the snapshots.');
  const request = {
    SourceBucket: parseBucket(args[0]),
    Bucket: parseBucket(args[1]),
    Snapshot: flags.snapshot,
  };
  const output = input.output(flags.json === true, false);
  return withSnapshotCalls(input, async (ask) => {
    let last: ReplyOf<'ForkBucket'> | undefined;
    const warnOfHold = holdWarner(output);
    try {
      for await (last of forkPages({ forkBucket: (page) => ask('ForkBucket', page) }, request)) {
        if (output.isTerminal) output.draw('');
        if (!last.WasComplete) warnOfHold(last);
        logKeyErrors(output, last);
        if (output.isTerminal) output.draw(`${request.Bucket}: ${totalsOf(last)}`);
      }
    } finally {
      if (output.isTerminal) output.draw('');
    }
    const fork = present(last, 'a fork has at least one page');
    if (fork.SourceDeleted && !fork.WasComplete)
      output.log(
        `${request.SourceBucket} was deleted with its settings, so new objects in the fork are encrypted with ${fork.DefaultEncryption}. Use PutBucketEncryption if it had a default KMS key.`,
      );
    const what = `${request.SourceBucket} in snapshot ${fork.Snapshot}`;
    const line = fork.WasComplete
      ? `${request.Bucket}: already forked from ${what}; nothing was changed`
      : `${request.Bucket}: forked from ${what}, ${totalsOf(fork)}`;
    const { Errors: _errors, EncodingType: _encoding, ...totals } = fork;
    const lacking =
      fork.Lost === undefined
        ? []
        : [
            `It lacks ${counted(fork.Lost, 'object')} that the snapshot has lost. "predastore lost list" names them.`,
          ];
    report(flags, { Bucket: request.Bucket, ...totals }, [line, ...lacking]);
    return fork.Lost === undefined ? EXIT.ok : EXIT.failed;
  });
}

function totalsOf({ Objects, Bytes }: ReplyOf<'ForkBucket'>): string {
  return `${counted(Objects, 'object')}, ${bytesText(Bytes)}`;
}
