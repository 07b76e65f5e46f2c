// Removes the session token from a signed text, before an error document shows that text to the client.

/** As a header line or a query parameter. AWS writes the same placeholder in its access logs. */
const TOKEN = /(x-amz-security-token(?::|=))[^&\n]+/gi;

export function withoutSessionToken(signedText: string): string {
  return signedText.replace(TOKEN, '$1XXXX');
}
