// Collects and prints what an import of identities has done. It is given no secret.

import { getOrCreate } from '../../../../../base/core/maps.ts';
import { counted } from '../../../../../cluster/health/phrases.ts';
import type { ReplyOf } from '../../../../../contracts/operations.ts';
import { EXIT, report } from '../../../command.ts';
import { tableLines } from '../../../table.ts';
import type { Difference } from './differences.ts';

/** The text names this many keys for each difference. --json names all. */
const NAMED_KEYS_MAX = 20;

export interface IdentityRow {
  readonly access_key_id: string;
  /** Absent if it has no user here. */
  readonly user?: string;
  readonly outcome: ReplyOf<'AdminImportUser'>['outcome'] | 'not-imported' | 'deactivated' | 'removed';
  readonly is_active: boolean;
  /** ISO 8601. Absent if the key never expires. */
  readonly expires?: string;
}

interface ReportFlags {
  readonly json?: boolean;
  readonly quiet?: boolean;
  readonly 'dry-run'?: boolean;
}

export class IdentityReport {
  readonly #rows: IdentityRow[] = [];
  /** By message. */
  readonly #differences = new Map<string, { readonly isLoss: boolean; readonly ids: Set<string> }>();

  add(row: IdentityRow, differences: readonly Difference[]): void {
    this.#rows.push(row);
    for (const difference of differences) this.list(difference, row.access_key_id);
  }

  /** Without `id`, the difference concerns the import as a whole. */
  list({ message, isLoss }: Difference, id?: string): void {
    const { ids } = getOrCreate(this.#differences, message, () => ({ isLoss, ids: new Set<string>() }));
    if (id !== undefined) ids.add(id);
  }

  /** Returns the exit code. */
  print(flags: ReportFlags, account: string): number {
    const differences = [...this.#differences]
      .map(([message, { isLoss, ids }]) => ({ message, is_loss: isLoss, access_key_ids: [...ids] }))
      .sort((a, b) => Number(b.is_loss) - Number(a.is_loss));
    const isDryRun = flags['dry-run'] === true;
    const listed = differences
      .filter(({ is_loss: isLoss }) => isLoss || flags.quiet !== true)
      .flatMap(({ message, is_loss: isLoss, access_key_ids: ids }) => [
        `${isLoss ? 'Problem' : 'Note'}${ids.length === 0 ? '' : ` for ${keyList(ids)}`}:`,
        `  ${message}`,
      ]);
    const lines =
      flags.quiet === true ? listed : [...this.#table(), ...listed, this.#summary(account, isDryRun)];
    const document = { account, dry_run: isDryRun, identities: this.#rows, differences };
    if (flags.json === true || lines.length > 0) report(flags, document, lines);
    return differences.some(({ is_loss: isLoss }) => isLoss) ? EXIT.failed : EXIT.ok;
  }

  #table(): readonly string[] {
    const showsExpiry = this.#rows.some(({ expires }) => expires !== undefined);
    const rows = this.#rows.map(
      ({ access_key_id: id, user = '-', outcome, is_active: isActive, expires }) => [
        id,
        user,
        outcome,
        isActive ? 'yes' : 'no',
        ...(showsExpiry ? [expires ?? 'never'] : []),
      ],
    );
    const names = ['KEY', 'USER', 'OUTCOME', 'ACTIVE', ...(showsExpiry ? ['EXPIRES'] : [])];
    return rows.length === 0 ? [] : tableLines([names, ...rows]);
  }

  #summary(account: string, isDryRun: boolean): string {
    const counts = new Map<string, number>();
    for (const { outcome } of this.#rows) counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
    const parts = [...counts].map(([outcome, count]) => `, ${count} ${outcome.replace('-', ' ')}`);
    const summary = `Account ${account}: ${counted(this.#rows.length, 'key')}${parts.join('')}.`;
    return isDryRun ? `${summary} This was a dry run, and nothing was changed.` : summary;
  }
}

export function keyList(ids: readonly string[]): string {
  const more = ids.length > NAMED_KEYS_MAX ? ` and ${ids.length - NAMED_KEYS_MAX} more` : '';
  return ids.slice(0, NAMED_KEYS_MAX).join(', ') + more;
}
