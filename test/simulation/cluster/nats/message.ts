// Messages inside the simulated NATS server. Their bytes are Latin-1 strings, which cannot change and fit
// into JSON, so servers share them and write them to files as they are.

export const NANOS_PER_MS = 1_000_000;

export interface Published {
  readonly subject: string;
  /** The header block as it is on the wire; empty if there is none. */
  readonly headers: string;
  readonly payload: string;
}

export interface Message extends Published {
  /** Empty if no reply is wanted. */
  readonly reply: string;
}

/** An error of the JetStream API. */
export interface Refusal {
  readonly code: number;
  readonly err_code: number;
  readonly description: string;
}

export function refusal(errorCode: number, description: string, code = 400): Refusal {
  return { code, err_code: errorCode, description };
}

/** Empty if the message has no such header. */
export function headerOf({ headers }: Published, name: string): string {
  const start = headers.indexOf(`\n${name}:`);
  return start < 0 ? '' : headers.slice(start + name.length + 2, headers.indexOf('\r', start)).trim();
}

export function statusMessage(subject: string, status: string, fields: object = {}): Message {
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${String(value)}\r\n`);
  return { subject, reply: '', headers: `NATS/1.0 ${status}\r\n${lines.join('')}\r\n`, payload: '' };
}

export function queryOf<Query>({ payload }: Published): Partial<Query> {
  return payload === '' ? {} : (JSON.parse(payload) as Partial<Query>);
}

export function notImplemented(what: string): never {
  throw new Error(`the simulated nats-server does not implement ${what}`);
}

/** Throws if a request or a configuration sets a field that the model would ignore. */
export function requireKnown(what: string, fields: object, known: readonly string[]): void {
  for (const [name, value] of Object.entries(fields))
    if (Boolean(value) && !known.includes(name)) notImplemented(`${name} in ${what}`);
}
