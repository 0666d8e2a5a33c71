/**
 * Exports spans to a collector with OTLP over HTTP. Spans are recorded after they end, with ids that were assigned in
 * advance, so a node can refer to a span that another node will export. The library batches the spans and reads the
 * standard variables for headers and certificates.
 */
import { ROOT_CONTEXT, SpanKind, SpanStatusCode, type Tracer, trace } from '@opentelemetry/api';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { detectResources, envDetector, resourceFromAttributes } from '@opentelemetry/resources';
import { AlwaysOnSampler, BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import { isSampled, spanIdOf, type TraceParent, traceIdOf } from '../../../protocols/schema/trace.ts';
import { pause } from '../lib/pause.ts';
import type { Clock, Logger, Random } from '../lib/ports.ts';
import { MAX_QUEUED_SPANS, type Span, type Tracing } from './tracing.ts';

export interface OtlpOptions {
  /**
   * The collector's URL. `/v1/traces` is appended if it is missing, unless the URL comes from
   * OTEL_EXPORTER_OTLP_TRACES_ENDPOINT.
   */
  readonly endpoint: string;
  /** The resource attributes that describe this node. */
  readonly resource: Readonly<Record<string, string>>;
}

/** How long a stopping node waits to flush its last spans. */
const FLUSH_TIMEOUT_MS = 1_000;

const KINDS = { client: SpanKind.CLIENT, server: SpanKind.SERVER } as const;

/** Logs once when exports start failing, and once when they recover. */
class WatchedExporter extends OTLPTraceExporter {
  readonly #logger: Logger;
  #works = true;

  constructor(url: string, logger: Logger) {
    super({ url });
    this.#logger = logger;
  }

  override export(...[spans, done]: Parameters<OTLPTraceExporter['export']>): void {
    super.export(spans, (result) => {
      const works = result.error === undefined;
      if (works !== this.#works) {
        if (works) this.#logger.info({}, 'trace export resumed');
        else this.#logger.warn({ reason: result.error?.message }, 'trace export failed');
      }
      this.#works = works;
      done(result);
    });
  }
}

export class OtlpTracing implements Tracing, AsyncDisposable {
  readonly #deps: { readonly clock: Clock; readonly random: Random };
  readonly #provider: TracerProvider;
  readonly #tracer: Tracer;
  /** A trace is sampled if the first 32 bits of its id are below this value. */
  readonly #sampledBelow: number;
  #next: TraceParent | null = null;

  constructor(
    { endpoint, resource }: OtlpOptions,
    dependencies: { readonly clock: Clock; readonly random: Random; readonly logger: Logger },
  ) {
    this.#deps = dependencies;
    this.#sampledBelow = shareOf(process.env) * 2 ** 32;
    const url =
      endpoint === process.env.OTEL_EXPORTER_OTLP_TRACES_ENDPOINT
        ? endpoint
        : `${endpoint.replace(/\/+$/, '').replace(/\/v1\/traces$/, '')}/v1/traces`;
    const given = (part: (at: TraceParent) => string) => () => (this.#next === null ? '' : part(this.#next));
    const exporter = new WatchedExporter(url, dependencies.logger);
    this.#provider = new TracerProvider({
      // OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES override the node's own attributes.
      resource: resourceFromAttributes(resource).merge(detectResources({ detectors: [envDetector] })),
      sampler: new AlwaysOnSampler(),
      idGenerator: { generateTraceId: given(traceIdOf), generateSpanId: given(spanIdOf) },
      spanProcessors: [new BatchSpanProcessor({ exporter, maxQueueSize: MAX_QUEUED_SPANS })],
    });
    this.#tracer = this.#provider.getTracer('fsched', resource['service.version']);
  }

  within(cause: TraceParent | null): TraceParent {
    const { random } = this.#deps;
    const trace = cause === null ? random.id() : traceIdOf(cause);
    const flags = cause === null ? this.#flagsOf(trace) : cause.slice(53);
    return `00-${trace}-${random.id().slice(0, 16)}-${flags}`;
  }

  /** A run's span id is the second half of its run id. Without a client trace, the run id is also the trace id. */
  ofRun({ id, traceparent }: Pick<RunSpec, 'id' | 'traceparent'>): TraceParent | null {
    if (!/^[0-9a-f]{32}$/.test(id)) return null;
    const [trace, flags] =
      traceparent === undefined ? [id, this.#flagsOf(id)] : [traceIdOf(traceparent), traceparent.slice(53)];
    return `00-${trace}-${id.slice(16)}-${flags}`;
  }

  /** Decides from the trace id whether a trace is sampled, so nodes with the same sampling ratio always agree. */
  #flagsOf = (trace: string): string =>
    Number.parseInt(trace.slice(0, 8), 16) < this.#sampledBelow ? '01' : '00';

  record({ at, cause, name, side, fromMs, toMs, attributes = {}, error = null }: Span): void {
    if (!isSampled(at)) return;
    this.#next = at;
    const parent =
      cause === null
        ? ROOT_CONTEXT
        : trace.setSpanContext(ROOT_CONTEXT, {
            traceId: traceIdOf(cause),
            spanId: spanIdOf(cause),
            traceFlags: 1,
            isRemote: true,
          });
    const kind = side === undefined ? SpanKind.INTERNAL : KINDS[side];
    const span = this.#tracer.startSpan(name, { kind, attributes, startTime: timeOf(fromMs) }, parent);
    if (error !== null) span.setStatus({ code: SpanStatusCode.ERROR, message: error });
    span.end(timeOf(Math.max(fromMs, toMs)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const flushed = this.#provider.shutdown().catch(() => undefined);
    await Promise.race([flushed, pause(this.#deps.clock, FLUSH_TIMEOUT_MS)]);
  }
}

/**
 * Reads the sampling ratio for traces that start on this node from the standard OTEL variables. A client's trace keeps
 * the client's sampling decision.
 */
function shareOf({
  OTEL_TRACES_SAMPLER: sampler = '',
  OTEL_TRACES_SAMPLER_ARG: share,
}: NodeJS.ProcessEnv): number {
  if (sampler.endsWith('always_off')) return 0;
  const part = sampler.endsWith('traceidratio') && share ? Number(share) : 1;
  return part >= 0 && part <= 1 ? part : 1;
}

/**
 * Converts epoch milliseconds to seconds and nanoseconds. The library would misread a plain number as an offset if it
 * is earlier than the start time of this process.
 */
const timeOf = (ms: number): [number, number] => [
  Math.floor(ms / 1000),
  Math.round((ms - 1000 * Math.floor(ms / 1000)) * 1e6),
];
