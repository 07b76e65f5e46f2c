// The interface for tracing a request through the gateway, NATS and the shard servers. The tracer is
// optional, so tracing costs nothing when it is off.

export type SpanAttributes = Readonly<Record<string, string | number>>;

export interface Span {
  /** W3C trace context that names this span as the parent. */
  readonly traceparent: string;
  /** Ends it as failed when there is a `problem`. Only the first call counts. */
  end(attributes?: SpanAttributes, problem?: string): void;
}

export interface Tracer {
  /** `parent` is the trace context of whoever asked; absent: the span that runs, or a trace of its own. */
  start(name: string, kind: 'server' | 'client', parent?: string): Span;
  /** What `work` starts belongs to `span`. */
  within<T>(span: Span, work: () => T): T;
  /** Whether a span runs: work that nobody asked for has none. */
  readonly isWithin: boolean;
}
