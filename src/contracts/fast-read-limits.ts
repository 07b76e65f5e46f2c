// The limits of a bucket's fast-read options, shared by the admin operation and the command line.

/** Every read and write of the bucket matches its key against all rules, so they are few and short. */
export const FAST_READ_LIMITS = {
  rulesMax: 16,
  patternLengthMax: 256,
  leaseMsMin: 20,
  leaseMsDefault: 100,
  leaseMsMax: 2000,
} as const;
