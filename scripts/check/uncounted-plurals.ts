// Finds messages that put a number before a fixed plural, and would therefore print "1 objects".

const NOUNS = `accounts backups blobs buckets changes checks chunks connections copies days differences disks entries errors
events failures files findings hours keys machines markers members minutes nodes objects parts policies records
replicas requests roles rows rules schedules secrets seconds segments sessions settings shards sites snapshots tags
tasks times tokens uploads users versions warnings webhooks`;
const ADJECTIVES =
  'active damaged delete failed lost metadata missing more older open pending storage stored waiting';

const either = (words: string): string => words.split(/\s+/).join('|');
/** A rate such as "1 requests/s" has a unit, and the noun of "1 of 3 nodes" belongs to the whole. */
const PLURAL = new RegExp(
  String.raw`(?<!(?:\}|\bof) of (?:about |at most )?)\$\{([^{}]+)\} (?:(?:${either(ADJECTIVES)}) )?(?:${either(NOUNS)})\b(?!/s)`,
  'g',
);
/** A constant or a limit is above one, and a kind or an expression with a string literal is not a number. */
const EXEMPT = /\b[A-Z][A-Z_]{2,}\b|(?:limit|[mM]ax|kind|former)$|'/;

/** The phrases of a line of source that need `counted`. */
export function uncountedPlurals(line: string): string[] {
  return [...line.matchAll(PLURAL)].filter(([, count = '']) => !EXEMPT.test(count)).map(([phrase]) => phrase);
}
