// Reads `--parity` and `--no-parity`, of which the declarations allow at most one.

export function parityIn(flags: {
  readonly parity?: boolean | undefined;
  readonly 'no-parity'?: boolean | undefined;
}): { readonly parity?: boolean } {
  if (flags.parity === true) return { parity: true };
  return flags['no-parity'] === true ? { parity: false } : {};
}
