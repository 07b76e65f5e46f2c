// Names the parts of OpenTelemetry that Predastore uses. No other module imports these packages.
//
// The build replaces the compiled file with a bundle of exactly these parts (bundle-opentelemetry.ts). The
// packages take 40 MB when installed, and with the bundle they are needed only for development.

/** @public The tracer reads these through the module object, which knip cannot follow. */
export { diag, DiagLogLevel, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
export type { Context, Span as OpenSpan, Tracer as OpenTracer } from '@opentelemetry/api';
/** @public */
export { parseTraceParent } from '@opentelemetry/core';
export { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
export { detectResources, envDetector, resourceFromAttributes } from '@opentelemetry/resources';
export { BasicTracerProvider, BatchSpanProcessor } from '@opentelemetry/sdk-trace-base';
