// The interface for tracing a request through the gateway, NATS and the shard servers. The tracer is
// optional, so tracing costs nothing when it is off.

export type SpanAttributes = Readonly<Record<string, string | number>>;

export interface Span {
  /** W3C trace context that names this span as the parent. */
  readonly traceparent: string;
  /** Ends the span, as failed if `problem` is given. Only the first call counts. */
  end(attributes?: SpanAttributes, problem?: string): void;
}

export interface Tracer {
  /**
   * `parent` is the caller's trace context. Without it, the span is a child of the active span, or starts a
   * new trace.
   */
  start(name: string, kind: 'server' | 'client', parent?: string): Span;
  /** Runs `work` with `span` as the active span. */
  within<T>(span: Span, work: () => T): T;
  /** Whether a span is active. Background work has none. */
  readonly isWithin: boolean;
}
