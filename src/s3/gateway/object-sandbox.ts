// Keeps stored objects from acting as the console, whose origin they share in path-style requests.
//
// A browser shows a sandboxed object in an opaque origin, without scripts and forms. Scripts must stay off
// even there: history.replaceState compares URLs, not origins, so a script could show the console's address.
// The sandbox has no effect on an object that another page loads as an image, script or style sheet.

const SANDBOX = {
  'Content-Security-Policy': 'sandbox allow-downloads allow-popups allow-popups-to-escape-sandbox',
};
const NO_SNIFFING = { 'X-Content-Type-Options': 'nosniff' };

/**
 * Types that cannot run scripts in the origin, and that some browsers do not display in a sandbox. "+" is
 * excluded because every "+xml" type can run scripts, and "," because browsers use the last type of a list.
 */
const PASSIVE_TYPE = /^(?:application\/pdf|(?:image|audio|video)\/[a-z0-9.-]+)(?: *;[^,]*)?$/i;

/**
 * The headers to add to a reply with a body. A 304 gets none: the browser keeps those of its cached copy,
 * which match the type of that copy.
 */
export function sandboxHeaders(contentType: string | undefined): Readonly<Record<string, string>> {
  return PASSIVE_TYPE.test(contentType ?? '') ? NO_SNIFFING : SANDBOX;
}
