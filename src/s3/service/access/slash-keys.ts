// The two names of a key with a leading slash under `[s3] minio_dialect`.

/** A key of slashes alone has no other spelling. */
const LEADING_SLASH = /^\/+[^/]/;

export const hasSlash = (key: unknown): key is string => typeof key === 'string' && LEADING_SLASH.test(key);

/** MinIO's name for a key with a leading slash. */
export const withoutSlash = (key: string): string => key.replace(/\/+/g, '/').slice(1);
