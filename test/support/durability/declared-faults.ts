// Remembers what a test has done to the disks, and what the operator has forced. These are the only excuses
// for a shard that disappears.

/** A write or a move may commit this long after it has stored a shard that was then lost. */
const COMMIT_WITHIN_MS = 10 * 60_000;
/** A running node finds a failed or hanging disk within this time. */
const NOTICED_WITHIN_MS = 90_000;
/** Only a `disk` command with `--node` is known to concern a single node. */
const ANY_NODE = 'any node';

export interface Damage {
  readonly node: number;
  /**
   * `lost`: a disk or a directory of the node is gone, fails, or was put back to an earlier state.
   * `corrupt`: bytes have changed, which the node need not know before a scrub.
   * `power-cut`: only what was not synced may be gone.
   */
  readonly kind: 'lost' | 'corrupt' | 'power-cut';
  /** The node does not run, so it must know of the loss when it next reports. */
  readonly isNodeDown?: boolean;
  /** Shards may go on disappearing, as on a failing disk or after a flip in an index. */
  readonly isLasting?: boolean;
}

export interface DeclaredDamage extends Damage {
  readonly atMs: number;
  readonly untilMs: number;
  isScrubbed: boolean;
}

export class DeclaredFaults {
  readonly #damage: DeclaredDamage[] = [];
  readonly #forcedNodes = new Set<number>();
  readonly #failingMs = new Map<number, number>();
  readonly #commandMs = new Map<string, number>();
  readonly #selfCopyMs = new Map<string, number>();

  noteDamage(damage: Damage, nowMs: number): void {
    this.#damage.push({
      ...damage,
      atMs: nowMs,
      untilMs: damage.isLasting ? Infinity : nowMs,
      isScrubbed: false,
    });
  }

  noteFailingDisk(node: number, nowMs: number): void {
    this.#failingMs.set(node, nowMs);
  }

  noteScrubbed(node: number, startedMs: number): void {
    for (const damage of this.#of(node)) damage.isScrubbed ||= damage.untilMs <= startedMs;
  }

  /** `words` are the arguments of `predastore`. */
  noteCommand(words: readonly string[], nowMs: number): void {
    const [group = '', action = '', target] = words.filter((word) => !word.startsWith('-'));
    const isForced = words.includes('--force') && ['remove', 'replace'].includes(action);
    if (group === 'node' && isForced) this.#forcedNodes.add(Number(target));
    const hasNode = group === 'disk' && words.includes('--node');
    const node = hasNode ? words[words.indexOf('--node') + 1] : ANY_NODE;
    const names = [group, `${group} ${action}`, ...(group === 'disk' && isForced ? ['forced disk'] : [])];
    for (const name of names) this.#commandMs.set(`${name} on ${node}`, nowMs);
  }

  noteSelfCopy(path: string, nowMs: number): void {
    this.#selfCopyMs.set(path, nowMs);
  }

  /** Whether the owner may have changed the class of `bucket/key` since that time. */
  hadSelfCopy(path: string, sinceMs: number): boolean {
    return (this.#selfCopyMs.get(path) ?? -Infinity) >= sinceMs - NOTICED_WITHIN_MS;
  }

  isForcedOut(node: number): boolean {
    return this.#forcedNodes.has(node);
  }

  /** Whether the command, such as `disk set` or `forced disk`, may have acted on the node since that time. */
  hasRun(command: string, sinceMs: number, node?: number): boolean {
    return [ANY_NODE, node].some(
      (one) => (this.#commandMs.get(`${command} on ${one}`) ?? -Infinity) >= sinceMs - COMMIT_WITHIN_MS,
    );
  }

  /** The damage that explains why a shard has left the node since that time. */
  since(node: number, sinceMs: number): DeclaredDamage | undefined {
    const all = this.#of(node).filter(({ kind, untilMs }) => kind !== 'power-cut' && untilMs >= sinceMs);
    return all.findLast(({ kind, isScrubbed }) => kind === 'corrupt' && !isScrubbed) ?? all.at(-1);
  }

  /** The damage that explains why a record, committed since that time, names a shard that the node lacks. */
  beforeCommit(node: number, sinceMs: number): DeclaredDamage | undefined {
    return this.since(node, sinceMs - COMMIT_WITHIN_MS);
  }

  /** Whether the node may have had reason to move shards off a disk since that time. */
  hadFailingDisk(node: number, sinceMs: number): boolean {
    const losses = this.#of(node).flatMap(({ kind, untilMs }) => (kind === 'lost' ? untilMs : []));
    return Math.max(this.#failingMs.get(node) ?? -Infinity, ...losses) >= sinceMs - COMMIT_WITHIN_MS;
  }

  hadPowerCut(node: number, sinceMs: number): boolean {
    return this.#of(node).some(({ kind, untilMs }) => kind === 'power-cut' && untilMs >= sinceMs);
  }

  /** Whether the node has any damage that it need not know of at that time. */
  hasUnnoticedDamage(node: number, atMs: number): boolean {
    return this.#of(node).some((one) => one.kind !== 'power-cut' && !mustBeKnown(one, one.atMs, atMs));
  }

  #of(node: number): readonly DeclaredDamage[] {
    return this.#damage.filter((damage) => damage.node === node);
  }
}

/** Whether the node must know at `atMs` of a loss that the damage has caused at `lostMs`. */
export function mustBeKnown(damage: DeclaredDamage, lostMs: number, atMs: number): boolean {
  if (damage.kind === 'corrupt') return damage.isScrubbed;
  return damage.isNodeDown === true ? atMs >= damage.atMs : atMs >= lostMs + NOTICED_WITHIN_MS;
}
