// Reports OpenTelemetry variables that are set but have no effect, because the exporter implements only part
// of the standard.

type Environment = Readonly<Record<string, string | undefined>>;

/** What start-tracing.ts and the libraries that it loads read. */
const READ = new RegExp(
  `^OTEL_(${[
    'SDK_DISABLED|SERVICE_NAME|RESOURCE_ATTRIBUTES|TRACES_SAMPLER(_ARG)?',
    'BSP_(EXPORT_TIMEOUT|MAX_EXPORT_BATCH_SIZE|MAX_QUEUE_SIZE|SCHEDULE_DELAY)',
    '(SPAN_)?ATTRIBUTE_(COUNT|VALUE_LENGTH)_LIMIT|SPAN_(EVENT|LINK)_COUNT_LIMIT',
    'EXPORTER_OTLP_(TRACES_)?(ENDPOINT|HEADERS|TIMEOUT|COMPRESSION|CERTIFICATE|CLIENT_CERTIFICATE|CLIENT_KEY)',
  ].join('|')})$`,
);

const JSON_ONLY = 'traces are sent as http/json, usually to port 4318';
/**
 * For each variable, the values that match the node's fixed behaviour, and a description of that behaviour.
 */
const FIXED: Readonly<Record<string, readonly [values: readonly string[], instead: string]>> = {
  OTEL_EXPORTER_OTLP_PROTOCOL: [['http/json'], JSON_ONLY],
  OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: [['http/json'], JSON_ONLY],
  OTEL_TRACES_EXPORTER: [['otlp', 'none'], 'only "otlp" is supported, so no traces are sent'],
  OTEL_METRICS_EXPORTER: [['none', 'prometheus'], 'metrics are served at /-/metrics'],
  OTEL_LOGS_EXPORTER: [['none', 'console'], 'the log is written by the process itself'],
  OTEL_PROPAGATORS: [['tracecontext'], 'only the traceparent header is read'],
};

/** One sentence for each such variable. Values are left out, because headers may hold secrets. */
export function unusedTracingVariables(environment: Environment, isTracing: boolean): string[] {
  const isTurnedOff =
    environment['OTEL_SDK_DISABLED']?.toLowerCase() === 'true' ||
    environment['OTEL_TRACES_EXPORTER'] === 'none';
  return Object.entries(environment).flatMap(([name, value = '']) => {
    if (!name.startsWith('OTEL_') || value === '') return [];
    const reason = reasonOf(name, value, isTracing || isTurnedOff);
    return reason === undefined ? [] : [`${name} has no effect: ${reason}`];
  });
}

function reasonOf(name: string, value: string, isDecided: boolean): string | undefined {
  const fixed = FIXED[name];
  if (fixed !== undefined) return fixed[0].includes(value) ? undefined : fixed[1];
  if (!READ.test(name)) return 'the node does not read it';
  if (isDecided || name === 'OTEL_SDK_DISABLED') return undefined;
  return 'tracing is off; it needs OTEL_EXPORTER_OTLP_ENDPOINT and the exporter "otlp"';
}
