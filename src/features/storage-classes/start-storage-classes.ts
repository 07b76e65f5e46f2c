// Wires the admin operation for storage classes.

import type { Runtime } from '../../base/platform/runtime.ts';
import { SlowCount } from '../../objects/survey/slow-count.ts';
import { STORAGE_CLASSES } from '../../contracts/storage-classes.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { answerClasses, type ClassAdminParts } from './class-admin.ts';
import { countTransitions } from './transition-preview.ts';

export function startStorageClasses(node: FeatureContext, { clock, logger }: Runtime) {
  const { layout, reencoding, metadata, ring, buckets, objects, scheduler, time } = node;
  const stopping = new AbortController();
  const sources = { config: layout.config, metadata, objects, scheduler, time, stopping: stopping.signal };
  const counts = new Map(
    STORAGE_CLASSES.map((name) => [name, new SlowCount(clock, () => countTransitions(sources, name))]),
  );
  const parts: ClassAdminParts = {
    ...{ layout, reencoding, metadata, ring, buckets },
    transitionsInto: async (name) => counts.get(name)?.result(),
    logger: logger.child({ part: 'classes' }),
  };
  return {
    handlers: () => resultHandlers({ AdminStorageClasses: (request) => answerClasses(parts, request) }),
    stop: async () => {
      stopping.abort();
      await Promise.all([...counts.values()].map((count) => count.idle()));
    },
  } satisfies Feature;
}
