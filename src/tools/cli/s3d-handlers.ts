// Imports the handler of a maintenance command of `s3d` on demand. s3d-flags.ts declares the commands.

import type { S3D_COMMANDS } from './s3d-flags.ts';

export const S3D_HANDLERS = {
  ready: async () => (await import('./container/ready.ts')).ready,
  'wait-safe-to-stop': async () => (await import('./container/safe-to-stop.ts')).waitSafeToStop,
  'rotate-key': async () => (await import('./maintenance/rotate-key.ts')).rotate,
  'rebuild-index': async () => (await import('./maintenance/segment-store.ts')).rebuild,
  segscan: async () => (await import('./maintenance/segment-store.ts')).segscan,
} satisfies Record<keyof typeof S3D_COMMANDS, unknown>;
