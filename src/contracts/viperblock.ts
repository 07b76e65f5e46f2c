// The keys of a Viperblock volume in a bucket.
//
// Viperblock builds its AES-GCM nonces from counters in the state object of the volume. With an earlier
// version of that object, the volume uses nonces a second time.

/** Spinifex names every volume so. */
export const VOLUME_PREFIX = 'vol-';

/** `folder` is the name of the volume and a slash. */
export function volumeStateKey(folder: string): string {
  return `${folder}config.json`;
}
