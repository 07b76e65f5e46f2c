// Wires the admin operation for storage classes.

import type { Runtime } from '../../base/platform/runtime.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { answerClasses } from './class-admin.ts';
import { TransitionPreview } from './transition-preview.ts';

export function startStorageClasses(node: FeatureContext, { clock, logger }: Runtime) {
  const { layout, reencoding, metadata, ring, buckets, objects } = node;
  const transitions = new TransitionPreview({ config: layout.config, metadata, objects, clock });
  const parts = {
    layout,
    reencoding,
    metadata,
    ring,
    buckets,
    transitions,
    logger: logger.child({ part: 'classes' }),
  };
  return {
    handlers: () => resultHandlers({ AdminStorageClasses: (request) => answerClasses(parts, request) }),
    stop: () => transitions.stop(),
  } satisfies Feature;
}
