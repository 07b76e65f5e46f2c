// The `catch` blocks that the simulation cannot reach, by the reason.

export const UNREACHABLE: Readonly<Record<string, readonly string[]>> = {
  'The nodes run without tracing.': ['storage/shards/client/traced-shard-client.ts untilEnd'],
};
