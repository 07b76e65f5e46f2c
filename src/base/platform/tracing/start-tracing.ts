// Exports traces with OpenTelemetry. The standard OTEL_* environment variables enable the export and
// configure its endpoint and sampling.

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Logger } from '../log.ts';
import type { Span, Tracer } from '../tracer.ts';
import { predastoreVersion } from '../version.ts';
import type { Context, OpenSpan, OpenTracer } from './opentelemetry.ts';
import { unusedTracingVariables } from './unused-variables.ts';

const DESTINATIONS = ['OTEL_EXPORTER_OTLP_ENDPOINT', 'OTEL_EXPORTER_OTLP_TRACES_ENDPOINT'];
const SAMPLED = 1;

export interface Tracing {
  readonly tracer: Tracer;
  /** Exports the remaining spans. */
  stop(): Promise<void>;
}

/** Resolves with undefined, without loading the libraries, if tracing is disabled. */
export async function startTracing(
  environment: NodeJS.ProcessEnv,
  node: number,
  logger: Logger,
): Promise<Tracing | undefined> {
  const isTracing = isWanted(environment);
  for (const notice of unusedTracingVariables(environment, isTracing)) logger.warn(notice);
  if (!isTracing) return undefined;
  const otel = await import('./opentelemetry.ts');
  const say = (message: string): void => logger.warn('traces', { problem: message });
  const quiet = (): void => undefined;
  otel.diag.setLogger(
    { error: say, warn: say, info: quiet, debug: quiet, verbose: quiet },
    otel.DiagLogLevel.WARN,
  );
  const own = {
    'service.name': 'predastore',
    'service.version': predastoreVersion(),
    'service.instance.id': String(node),
  };
  const provider = new otel.BasicTracerProvider({
    resource: otel.resourceFromAttributes(own).merge(otel.detectResources({ detectors: [otel.envDetector] })),
    spanProcessors: [new otel.BatchSpanProcessor(new otel.OTLPTraceExporter())],
  });
  const tracer = new OpenTelemetryTracer(provider.getTracer('predastore'), otel);
  return { tracer, stop: () => provider.shutdown() };
}

function isWanted(environment: NodeJS.ProcessEnv): boolean {
  if (environment['OTEL_SDK_DISABLED']?.toLowerCase() === 'true') return false;
  const exporter = environment['OTEL_TRACES_EXPORTER'];
  if (exporter !== undefined && exporter !== '') return exporter === 'otlp';
  return DESTINATIONS.some((name) => (environment[name] ?? '') !== '');
}

type Api = typeof import('./opentelemetry.ts');

class OpenTelemetryTracer implements Tracer {
  readonly #tracer: OpenTracer;
  readonly #api: Api;
  readonly #running = new AsyncLocalStorage<Context>();
  readonly #contexts = new WeakMap<Span, Context>();

  constructor(tracer: OpenTracer, api: Api) {
    this.#tracer = tracer;
    this.#api = api;
  }

  start(name: string, kind: 'server' | 'client', parent?: string): Span {
    const { SpanKind, trace } = this.#api;
    const context = this.#contextOf(parent);
    const span = this.#tracer.startSpan(
      name,
      { kind: kind === 'server' ? SpanKind.SERVER : SpanKind.CLIENT },
      context,
    );
    const started = this.#spanOf(span);
    this.#contexts.set(started, trace.setSpan(context, span));
    return started;
  }

  within<T>(span: Span, work: () => T): T {
    return this.#running.run(this.#contexts.get(span) ?? this.#api.ROOT_CONTEXT, work);
  }

  get isWithin(): boolean {
    return this.#running.getStore() !== undefined;
  }

  /** The header comes from the caller and may be malformed. An invalid one starts a new trace. */
  #contextOf(parent: string | undefined): Context {
    const { ROOT_CONTEXT, trace } = this.#api;
    if (parent === undefined) return this.#running.getStore() ?? ROOT_CONTEXT;
    const remote = this.#api.parseTraceParent(parent);
    return remote === null ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, { ...remote, isRemote: true });
  }

  #spanOf(span: OpenSpan): Span {
    const { traceId, spanId, traceFlags } = span.spanContext();
    const { ERROR } = this.#api.SpanStatusCode;
    return {
      traceparent: `00-${traceId}-${spanId}-0${traceFlags & SAMPLED}`,
      end: (attributes = {}, problem) => {
        if (!span.isRecording()) return;
        span.setAttributes(attributes);
        if (problem !== undefined) span.setStatus({ code: ERROR, message: problem });
        span.end();
      },
    };
  }
}
