// Tells the client and the operator when a request succeeded and a part of it has no effect.
//
// The codes travel in a reply header, over HTTP and NATS alike. The JSON of a reply stays as it is, because
// its published schema allows no further members.

import type { OperationCall } from '../../bus/rpc/operation.ts';
import { operations, type OperationName } from '../../contracts/operations.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/log.ts';
import { mapHandlers, type OperationTable } from '../handler.ts';
import { NO_EFFECT, RULES, type NoEffectCode, type NoEffectContext, type Rule } from './rules.ts';

const NO_EFFECT_HEADER = 'X-Predastore-No-Effect';
/** Each code is logged at most this often, however many requests have it. */
const LOG_INTERVAL_MS = 600_000;

type Message = Readonly<Record<string, unknown>>;

interface WarningParts extends NoEffectContext {
  readonly clock: Clock;
  readonly log: Logger;
}

/** The same operations, whose replies name what had no effect. */
export function withNoEffectWarnings(table: OperationTable, parts: WarningParts): OperationTable {
  const log = new NoEffectLog(parts);
  return mapHandlers(table, (handler, name) => {
    const rule = ruleOf(name);
    if (rule === undefined) return handler;
    return async (call) => {
      const reply = await handler(call);
      const found = rule(call.parameters, reply.result, parts);
      const codes = (Object.keys(found) as NoEffectCode[]).filter((code) => found[code]);
      if (codes.length === 0) return reply;
      for (const code of codes) log.note(code, call);
      return { ...reply, headers: { ...reply.headers, [NO_EFFECT_HEADER]: codes.join(', ') } };
    };
  });
}

function ruleOf(name: OperationName): Rule<Message, Message> | undefined {
  // The bus has validated the parameters against the schema that the rule's types come from.
  const own = RULES[name] as Rule<Message, Message> | undefined;
  const { takesBody, request } = operations[name];
  if (takesBody || request.parts.members?.['ContentMD5'] === undefined) return own;
  // The gateway verifies the checksum of a document itself and does not pass it on.
  return (parameters, result, context) => ({
    'document-checksum': parameters['ContentMD5'] !== undefined,
    ...own?.(parameters, result, context),
  });
}

class NoEffectLog {
  readonly #parts: WarningParts;
  readonly #lines = new Map<NoEffectCode, { readonly atMs: number; suppressed: number }>();

  constructor(parts: WarningParts) {
    this.#parts = parts;
  }

  note(code: NoEffectCode, { operation, parameters, context }: OperationCall): void {
    const atMs = this.#parts.clock.monotonicMs();
    const last = this.#lines.get(code);
    if (last !== undefined && atMs - last.atMs < LOG_INTERVAL_MS) {
      last.suppressed += 1;
      return;
    }
    this.#lines.set(code, { atMs, suppressed: 0 });
    this.#parts.log.warn('a part of a request has no effect', {
      code,
      reason: NO_EFFECT[code],
      operation,
      bucket: parameters['Bucket'],
      account: context.accountId,
      requestId: context.requestId,
      suppressed: last?.suppressed ?? 0,
    });
  }
}
