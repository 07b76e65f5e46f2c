// Checks the object and folder names that a user types.

const KEY_BYTES_MAX = 1024;

export function fileNameOf(key: string): string {
  return key.slice(key.lastIndexOf('/') + 1);
}

/** Why the console refuses this key. A browser resolves the key ".", so a request would go to the bucket. */
export function keyProblem(key: string): string | undefined {
  if (key === '') return 'Enter a name.';
  if (
    key
      .replace(/\/$/, '')
      .split('/')
      .some((segment) => /^\.{0,2}$/.test(segment))
  )
    return 'No part of a name may be empty, "." or "..". Check its slashes.';
  const isTooLong = new TextEncoder().encode(key).length > KEY_BYTES_MAX;
  return isTooLong ? `A name has at most ${KEY_BYTES_MAX} bytes, including its folders.` : undefined;
}
