// Builds the environment of an embedded nats-server, with limits for the Go runtime. Values that the operator
// has set take precedence.

/**
 * The minimum number of Go processors. With two, a small message waits behind bulk transfers for Go's 10 ms
 * time slice at every step.
 */
const PROCESSORS_MIN = 4;
/** The server's share of the node's memory. The rest is for s3d and the page cache. */
const MEMORY_SHARE = 1 / 2;

export interface NatsResources {
  readonly cores: number;
  /** The limit of the control group if there is one, and otherwise the memory of the machine. */
  readonly memoryBytes: number;
}

/**
 * Builds the environment of a nats-server. More Go processors than cores let the kernel, whose time slices
 * are shorter than Go's 10 ms, schedule small messages between bulk transfers. Memory is limited because Go
 * would otherwise grow to twice the live heap, and a server that the kernel kills must read all streams
 * again.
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
