// Encodes who asked for a commit, for its bucket event. The caller is a header of the commit's message and no
// part of the record, so it reaches no view, shard, backup, snapshot or other site, and leaves with the
// message when the stream is truncated.

export interface EventCaller {
  /** As in `userIdentity` of AWS's events. */
  readonly principalId: string;
  /** Absent: it is not known. */
  readonly address?: string | undefined;
  readonly requestId: string;
}

const VERSION = '1';
/** AWS names itself in both fields where it acts on its own. */
const SERVICE = 's3.amazonaws.com';

/** The store itself, as for a lifecycle rule. */
export function serviceCaller(requestId: string): EventCaller {
  return { principalId: SERVICE, address: SERVICE, requestId };
}

/** The form encoding keeps text that a client chose from looking like another header. */
export function encodeCaller({ principalId, address, requestId }: EventCaller): string {
  const known = address === undefined ? {} : { address };
  return new URLSearchParams({ v: VERSION, principal: principalId, request: requestId, ...known }).toString();
}

/** Undefined if the commit has no caller, or one of a later version. */
export function decodeCaller(text: string | undefined): EventCaller | undefined {
  const fields = new URLSearchParams(text);
  if (fields.get('v') !== VERSION) return undefined;
  return {
    principalId: fields.get('principal') ?? '',
    address: fields.get('address') ?? undefined,
    requestId: fields.get('request') ?? '',
  };
}
