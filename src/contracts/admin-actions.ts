// Classifies the actions of an admin operation. Many of these operations both report and change, and the
// request says which. The log of administrative changes names the action, and omits the reads. A full
// metadata store still accepts the withdrawals (s3/service/access/revocation-room.ts).
//
// Invariants:
//   1. The name of an action comes from the declaration, never from the request, so it is safe to log.
//   2. A request that selects no declared action counts as a change.

type Request = Readonly<Record<string, unknown>>;

/** A read changes nothing in the cluster. A withdrawal is a change that can take access away. */
export type Effect = 'read' | 'change' | 'withdrawal';

export interface Actions {
  /** The effect of each action, by its name. */
  readonly effects: Readonly<Record<string, Effect>>;
  /** The name of the action. A gateway passes a request that is not validated yet, without its nulls. */
  readonly select: (request: Request) => unknown;
}

export interface Action {
  readonly name: string;
  readonly effect: Effect;
}

const UNKNOWN: Action = { name: 'unknown', effect: 'change' };

export function selectAction({ effects, select }: Actions, request: object): Action {
  const selected = select(Object.fromEntries(Object.entries(request).filter(([, value]) => value !== null)));
  const [name, effect] = Object.entries(effects).find(([declared]) => declared === selected) ?? [];
  return name === undefined || effect === undefined ? UNKNOWN : { name, effect };
}

export function singleAction(name: string, effect: Effect): Actions {
  return { effects: { [name]: effect }, select: () => name };
}

/** The member `action` names the action. Without it, the operation only reports. */
export function namedActions(effects: Actions['effects']): Actions {
  return { effects: { report: 'read', ...effects }, select: ({ action }) => action ?? 'report' };
}

/** The operation makes the change `name` if the request has `member`, and otherwise only reports. */
export function changeIfPresent(member: string, name: string): Actions {
  return {
    effects: { report: 'read', [name]: 'change' },
    select: (request) => (request[member] === undefined ? 'report' : name),
  };
}
