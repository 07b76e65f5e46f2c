// Removes secrets from what goes into a support bundle.
//
// Settings are filtered with an allowlist, so a text setting that is added later is hidden until it is listed
// here. Reports have their allowlist in safe-fields.ts. Logs and messages should have no secrets in the first
// place, and are searched as a safeguard.

const REDACTED = '[redacted]';
/** The names of the settings whose texts are shown. Numbers and switches are always shown. */
const SHOWN = new Set([
  ...['host', 'file', 'region', 'name', 'domain', 'domains', 'transport', 'trust', 'kind', 'queueGroup'],
  ...['clusterId', 'accountId', 'notices', 'minTlsVersion', 'objectOwnership'],
  ...[
    'signatureV2',
    'pathStyleHosts',
    'trustedProxies',
    'httpProxies',
    'fileDomains',
    'publicEndpoint',
    'defaultCorsOrigins',
  ],
]);
const SHOWN_PATH = /(File|Directory)$/;
const SECRET_NAME = /secret|passw|token|seed|jwt/i;
const FILE_NAME = /file$/i;
/** The member of a configuration that has its unparsed sources, including the content of secret files. */
const SOURCES = 'input';
/** A shorter text would also match ordinary words. */
const SECRET_LENGTH_MIN = 6;
const SECRET_FORMS = [
  /-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*(-----END [A-Z ]*-----)?/g,
  // Join tokens, session tokens, JSON web tokens, NKEY seeds and access key ids.
  /pdjoin\d+_[\w-]+|PDS\d+\.[\w.+/=-]+|eyJ[\w-]+\.[\w-]+\.[\w-]+|\bS[OAU][A-Z2-7]{56}\b|\b(A[KS]IA|PDS[KS])[A-Z0-9]{16,}\b/g,
  // The login in a URL, and the credentials of a signed request.
  /(?<=:\/\/)[^\s/@"]{1,1024}(?=@)|(?<=(Signature|Security-Token|Credential)=)[^\s&"\\]+/gi,
  // The path and the query of a URL.
  /(?<=[/?])(?<=:\/\/[^\s/?"]{1,1024}.)[^\s"\\]+/g,
];

/** A configuration as JSON, with only the texts of the allowlist. */
export function redactedSettings(config: object): string {
  const shown = (name: string, text: string): string =>
    SHOWN.has(name) || SHOWN_PATH.test(name) ? text : REDACTED;
  return withoutSecrets(`${JSON.stringify(mapTexts(config, shown), undefined, 2)}\n`, secretsIn(config));
}

/** The texts in a configuration or an environment whose names say that they are secret. */
export function secretsIn(settings: object): readonly string[] {
  const secrets: string[] = [];
  mapTexts(settings, (name, text) => {
    if (SECRET_NAME.test(name) && !FILE_NAME.test(name) && text.length >= SECRET_LENGTH_MIN)
      secrets.push(text);
    return text;
  });
  return secrets;
}

/** Replaces the known secrets, also where JSON has escaped them, and whatever has the form of a secret. */
export function withoutSecrets(text: string, known: readonly string[]): string {
  const spellings = known.flatMap((secret) => [secret, JSON.stringify(secret).slice(1, -1)]);
  // One secret may contain another.
  const searched = [...SECRET_FORMS, ...spellings.sort((a, b) => b.length - a.length)];
  return searched.reduce<string>((rest, secret) => rest.replaceAll(secret, REDACTED), text);
}

/** Copies a value with each text replaced. `name` is that of the nearest property. Bytes are never copied. */
function mapTexts(value: unknown, replace: (name: string, text: string) => string, name = ''): unknown {
  if (typeof value === 'string') return replace(name, value);
  if (typeof value === 'bigint') return Number(value);
  if (typeof value !== 'object' || value === null) return value;
  if (ArrayBuffer.isView(value)) return REDACTED;
  if (Symbol.iterator in value)
    return [...(value as Iterable<unknown>)].map((item) => mapTexts(item, replace, name));
  const entries = Object.entries(value).filter(([key]) => key !== SOURCES);
  return Object.fromEntries(entries.map(([key, item]) => [key, mapTexts(item, replace, key)]));
}
