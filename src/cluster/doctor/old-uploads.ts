// Reports the buckets with old multipart uploads, whose parts take space that no listing of objects shows.

import { bytesText } from '../../base/core/amounts.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { UsageTable } from '../../contracts/usage.ts';
import type { UploadTable } from '../../metadata/tables/upload-table.ts';
import { ABANDONED_UPLOAD_DAYS } from '../../objects/expiry.ts';
import { counted } from '../health/phrases.ts';
import { warning, type Check } from './check.ts';

/** The check reads the first page of uploads in this many buckets, those with the most bytes in parts. */
const BUCKETS_MAX = 20;
const FIRST_PAGE = { prefix: '', delimiter: '', keyMarker: '', uploadIdMarker: '', limit: 1000 };
const REMEDY =
  'If no client will complete them, abort them with a lifecycle rule. No rule aborts those that were open at a recovery. See docs/guide/lifecycle.md#abort-unfinished-uploads.';

/** From the local view, because the checks must also run without a quorum. */
export interface UploadSources {
  readonly usage: Pick<UsageTable, 'buckets' | 'of'>;
  readonly uploads: Pick<UploadTable, 'viewed'>;
}

export function checkOldUploads(
  { usage, uploads }: UploadSources,
  nowMs: number,
  dayMs: number,
): readonly Check[] {
  const hasOld = (bucketId: string): boolean =>
    uploads
      .viewed({ bucketId, ...FIRST_PAGE })
      .entries.some(
        (entry) =>
          entry.kind === 'upload' &&
          nowMs - isoTimeMs(entry.upload.record.initiated) > ABANDONED_UPLOAD_DAYS * dayMs,
      );
  const found = usage
    .buckets()
    .map(({ id, name }) => ({ id, name, ...usage.of(id) }))
    .filter((bucket) => bucket.uploads > 0)
    .sort((a, b) => b.partBytes - a.partBytes)
    .slice(0, BUCKETS_MAX)
    .filter(({ id }) => hasOld(id))
    .map((one) => `${one.name} (${bytesText(one.partBytes)} in ${counted(one.uploads, 'open upload')})`);
  const detail = `Some unfinished uploads are older than ${ABANDONED_UPLOAD_DAYS} days in these buckets: ${found.join(', ')}.`;
  return found.length === 0 ? [] : [warning('uploads', detail, REMEDY)];
}
