// Removes credentials from text that a client chose, so that no log contains a working presigned URL.

/** The endings of the names of query parameters whose values are secret. MinIO's SDKs send the last two. */
const SECRET_NAMES = [
  'signature',
  'security-token',
  'customer-key',
  'webidentitytoken',
  'ldappassword',
  '&token',
];
/**
 * A value ends at a literal `&`. In a URL that is encoded inside another one, that is the end of the inner
 * URL.
 */
const SECRET = new RegExp(`((?:${SECRET_NAMES.map(anySpelling).join('|')})${anySpelling('=')})[^&]+`, 'gi');
const USER_INFO = /(:\/\/)[^/?#@\s]*@/g;
/** AWS writes the same in place of a signature. */
const PLACEHOLDER = 'XXXX';

export function redacted(text: string): string {
  return text.replace(SECRET, `$1${PLACEHOLDER}`).replace(USER_INFO, `$1${PLACEHOLDER}@`);
}

/**
 * A bucket name or key. A client that encodes the `?` of a presigned URL turns the whole query into a name,
 * and its request fails. The name of an object that exists is logged unchanged.
 */
export function redactedName(name: string, { status }: { readonly status: number }): string {
  return status < 400 ? name : redacted(name);
}

/**
 * A pattern for `name` in which every character has either case and is percent-encoded any number of times.
 */
function anySpelling(name: string): string {
  const code = (character: string): string => character.charCodeAt(0).toString(16);
  return name.replace(/./g, (one) => `(?:${one}|%(?:25)*(?:${code(one)}|${code(one.toUpperCase())}))`);
}
