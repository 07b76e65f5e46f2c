// Describes callers and matches them against the `Principal` element of a policy.

import { ACCOUNT_ID_PATTERN } from '../../base/core/ids.ts';
import { POLICY_VALUES_MAX } from '../../base/core/limits.ts';

/** The caller; without an account: anonymous. */
export interface Caller {
  /** Twelve digits. */
  readonly accountId?: string | undefined;
  /** `arn:aws:iam::…:user/…`; of a session its own and that of its role. */
  readonly arns: readonly string[];
  /** It is the account itself: whatever is granted to the account is granted to it. */
  readonly actsAsAccount: boolean;
  /** A service principal that works for the account. Statements that name the account do not apply to it. */
  readonly service?: string;
  /** A user or role of Spinifex. The store does not know the attributes of its sessions. */
  readonly ofSpinifex?: true;
  /** Its provider may have stated tags or a source identity that its session lacks. */
  readonly hasUnknownTags?: true;
  /** The ARN of a federated user. The holder of the key chooses it freely, so only a Deny applies to it. */
  readonly federatedArn?: string;
}

/** The service principal that delivers access logs. */
export const LOGGING_SERVICE = 'logging.s3.amazonaws.com';

/** The sender of a request without a signature. */
export const ANONYMOUS: Caller = { arns: [], actsAsAccount: false };

/** The account itself, as its root user is. */
export function accountCaller(accountId: string, arns: readonly string[] = []): Caller {
  return { accountId, arns, actsAsAccount: true };
}

/** How a statement applies to a caller: not at all, through its account, or directly. */
export type Reach = 'none' | 'account' | 'principal';

type Wanted =
  | { readonly kind: 'everyone' }
  | { readonly kind: 'account'; readonly accountId: string }
  | { readonly kind: 'arn'; readonly arn: string }
  | { readonly kind: 'service'; readonly name: string }
  /** External identity providers, which never call this store. */
  | { readonly kind: 'none' };

const ACCOUNT_ROOT = /^arn:aws[a-z-]*:iam::(\d{12}):root$/;
const PRINCIPAL_ARN =
  /^arn:aws[a-z-]*:(iam::\d{12}:(user|role)\/[^*?\s]{1,576}|sts::\d{12}:(assumed-role|federated-user)\/[^*?\s]{1,640})$/;
const KINDS: ReadonlySet<string> = new Set(['AWS', 'CanonicalUser', 'Service', 'Federated']);

/** Names that stand for principals in addition to ARNs: access keys of the configuration. */
export type PrincipalAliases = (name: string) => string | undefined;

const NO_ALIASES: PrincipalAliases = () => undefined;

/** The principals of one statement. */
export class Principals {
  readonly #wanted: readonly Wanted[];

  private constructor(wanted: readonly Wanted[]) {
    this.#wanted = wanted;
  }

  /** Reads `Principal` or `NotPrincipal`; undefined when it names no principal. */
  static parse(value: unknown, aliases: PrincipalAliases = NO_ALIASES): Principals | undefined {
    const named = typeof value === 'string' || Array.isArray(value) ? { AWS: value as unknown } : value;
    if (typeof named !== 'object' || named === null) return undefined;
    const wanted: Wanted[] = [];
    for (const [kind, names] of Object.entries(named)) {
      const list = parseNames(kind, names, aliases);
      if (list === undefined) return undefined;
      wanted.push(...list);
    }
    return wanted.length === 0 ? undefined : new Principals(wanted);
  }

  get includesEveryone(): boolean {
    return this.#wanted.some(({ kind }) => kind === 'everyone');
  }

  /** Whether it names nothing but whole accounts, or everyone. */
  get namesOnlyAccounts(): boolean {
    return this.#wanted.every(({ kind }) => kind === 'everyone' || kind === 'account');
  }

  namesArn(arn: string): boolean {
    return this.#wanted.some((wanted) => wanted.kind === 'arn' && wanted.arn === arn);
  }

  namesService(name: string): boolean {
    return this.#wanted.some((wanted) => wanted.kind === 'service' && wanted.name === name);
  }

  reachOf(caller: Caller): Reach {
    let reach: Reach = 'none';
    for (const wanted of this.#wanted) {
      const found = reachOf(wanted, caller);
      if (found === 'principal') return found;
      if (found === 'account') reach = found;
    }
    return reach;
  }
}

function parseNames(kind: string, names: unknown, aliases: PrincipalAliases): readonly Wanted[] | undefined {
  const list: unknown[] = Array.isArray(names) ? names : [names];
  // "Everyone" together with other principals is a mistake, and AWS refuses it.
  if (!KINDS.has(kind) || list.length === 0 || list.length > POLICY_VALUES_MAX) return undefined;
  if (list.length > 1 && list.includes('*')) return undefined;
  const wanted: Wanted[] = [];
  for (const name of list) {
    const one = typeof name === 'string' && name !== '' ? parseName(kind, name, aliases) : undefined;
    if (one === undefined) return undefined;
    wanted.push(one);
  }
  return wanted;
}

function parseName(kind: string, name: string, aliases: PrincipalAliases): Wanted | undefined {
  switch (kind) {
    case 'CanonicalUser':
      return ACCOUNT_ID_PATTERN.test(name) ? { kind: 'account', accountId: name } : undefined;
    case 'AWS':
      return parseAwsName(name, aliases);
    case 'Service':
      return { kind: 'service', name };
    default:
      return { kind: 'none' };
  }
}

function parseAwsName(name: string, aliases: PrincipalAliases): Wanted | undefined {
  if (name === '*') return { kind: 'everyone' };
  const accountId = ACCOUNT_ID_PATTERN.test(name) ? name : ACCOUNT_ROOT.exec(name)?.[1];
  if (accountId !== undefined) return { kind: 'account', accountId };
  const arn = PRINCIPAL_ARN.test(name) ? name : aliases(name);
  return arn === undefined ? undefined : { kind: 'arn', arn };
}

function reachOf(wanted: Wanted, caller: Caller): Reach {
  switch (wanted.kind) {
    case 'everyone':
      return 'principal';
    case 'account':
      if (caller.accountId !== wanted.accountId || caller.service !== undefined) return 'none';
      return caller.actsAsAccount ? 'principal' : 'account';
    case 'arn':
      return caller.arns.includes(wanted.arn) ? 'principal' : 'none';
    case 'service':
      return caller.service === wanted.name ? 'principal' : 'none';
    case 'none':
      return 'none';
  }
}
