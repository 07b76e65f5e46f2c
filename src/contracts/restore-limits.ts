// The limits of one call of RestoreSnapshot or ForkBucket.

/** The most keys of one call. Their commits take a few seconds on a slow disk. */
export const RESTORE_KEYS_MAX = 500;
/** Commits in progress at once. As for DeleteObjects, this hides latency without starving other requests. */
export const RESTORE_COMMITS_AT_ONCE = 16;
/** The length of the message about a key that was not restored. A page of them fits into one reply. */
export const RESTORE_MESSAGE_MAX = 512;
