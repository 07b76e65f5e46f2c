// The architectures that Predastore is packaged for, by the names that Node.js gives them.

export const ARCHITECTURES = ['x64', 'arm64'] as const;
export type Architecture = (typeof ARCHITECTURES)[number];

/** What other tools call them. Go and OCI use the same names as Debian. */
export const NAMES = {
  x64: { debian: 'amd64', gnu: 'x86_64-linux-gnu', rust: 'x86_64-unknown-linux-gnu' },
  arm64: { debian: 'arm64', gnu: 'aarch64-linux-gnu', rust: 'aarch64-unknown-linux-gnu' },
} as const;

export function hostArchitecture(): Architecture {
  const found = ARCHITECTURES.find((name) => name === process.arch);
  if (found === undefined) throw new Error(`packages can be built only on ${ARCHITECTURES.join(' and ')}`);
  return found;
}
