// Parses and formats the periods and time estimates of the command line.

const UNIT_SECONDS: Readonly<Record<string, number>> = { d: 86_400, h: 3_600, m: 60, s: 1 };

/** NaN unless the text is like `90m` or `30d`, in one of `units`. */
export function periodSeconds(text: string, units = 'dhms'): number {
  const [, count, unit = ''] = new RegExp(`^(\\d+)([${units}])$`).exec(text) ?? [];
  return Number(count) * (UNIT_SECONDS[unit] ?? NaN);
}

/** In the largest unit that divides it, or else rounded down to the unit `otherwise`. */
export function periodText(seconds: number, otherwise: 'm' | 's' = 's'): string {
  const unit = ['d', 'h', 'm'].find((one) => seconds % (UNIT_SECONDS[one] ?? 1) === 0) ?? otherwise;
  return `${Math.floor(seconds / (UNIT_SECONDS[unit] ?? 1))}${unit}`;
}

export function timeLeftText(seconds: number): string {
  return seconds < 60 ? `${seconds} s` : `${Math.ceil(seconds / 60)} min`;
}
