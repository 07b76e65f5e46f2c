// Joins a host and a port, for URLs, configuration files and messages. The lint rule `no-joined-address`
// refuses such strings elsewhere, because they tend to forget IPv6.

/** `host:port`, with an IPv6 address in brackets. A host that is in brackets already stays as it is. */
export function joinHostPort({
  host,
  port,
}: {
  readonly host: string;
  readonly port: number | string;
}): string {
  // No other host has a colon, and `isIPv6` would compile a regular expression for 13 ms in every command.
  const needsBrackets = host.includes(':') && !host.startsWith('[');
  // oxlint-disable-next-line predastore/no-joined-address -- this function is the one place
  return needsBrackets ? `[${host}]:${port}` : `${host}:${port}`;
}
