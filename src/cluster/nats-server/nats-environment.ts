// Builds the environment of an embedded nats-server, with limits for the Go runtime. Values that the operator
// has set take precedence.

/**
 * Threads that run Go code at once, at least: with two of them a small message waits behind bulk for Go's
 * time slice of 10 ms, at each of its turns.
 */
const PROCESSORS_MIN = 4;
/**
 * Of the memory that the node may use. The rest is for s3d, and for the files that the kernel keeps at hand.
 */
const MEMORY_SHARE = 1 / 2;

export interface NatsResources {
  readonly cores: number;
  /** Of the control group where it sets a limit, else of the machine. */
  readonly memoryBytes: number;
}

/**
 * The environment of a nats-server. On a small machine the kernel's scheduler, whose slices are shorter,
 * decides between bulk and small messages: with two Go processors a small one waits up to 10 ms behind a
 * body, the slice of Go's scheduler. Its memory is bounded because Go would else let it grow to twice of what
 * is in use, and a server that the kernel kills for its memory reads all streams again (docs/operate.md).
 */
export function natsEnvironment(
  environment: NodeJS.ProcessEnv,
  { cores, memoryBytes }: NatsResources,
): NodeJS.ProcessEnv {
  return {
    ...(cores < PROCESSORS_MIN ? { GOMAXPROCS: String(PROCESSORS_MIN) } : {}),
    GOMEMLIMIT: String(Math.floor(memoryBytes * MEMORY_SHARE)),
    ...environment,
  };
}
