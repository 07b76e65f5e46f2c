// The survey of a bench. Its ledger may be a real one, or only have `catchUp` and `pages`.

import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { RecordChanges } from '../../src/metadata/blobs/record-changes.ts';
import { Survey } from '../../src/objects/survey/survey.ts';

export function surveyOf(parts): Survey {
  const { metadata } = parts;
  const seen = 'recordAt' in metadata.blobs ? metadata : { blobs: completed(metadata.blobs) };
  return new Survey({ clock: systemClock, logger: silentLogger, ...parts, metadata: seen });
}

/** Completes the context of a maintenance task. */
export function withSurvey(context) {
  return { ...context, survey: surveyOf(context) };
}

function completed(blobs) {
  return {
    changes: blobs.changes ?? new RecordChanges(),
    catchUp: () => blobs.catchUp(),
    *pages(observer) {
      for (const page of blobs.pages()) yield page.map((referenced) => ({ uses: [], ...referenced }));
      observer.onPosition(undefined);
    },
  };
}
