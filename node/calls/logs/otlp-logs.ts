/**
 * Exports logs and statistics by OTLP over HTTP. The library sends and retries, and reads the standard variables for
 * headers, compression and certificates. This module has its own queue, because the library's queue does not report
 * what it drops.
 */
import { SeverityNumber } from '@opentelemetry/api';
import { OTLPLogExporter } from '@opentelemetry/exporter-logs-otlp-http';
import {
  detectResources,
  envDetector,
  type Resource,
  resourceFromAttributes,
} from '@opentelemetry/resources';
import type { LogEntry } from '../../../protocols/schema/function-activity.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { TenantPool } from '../../base/lib/tenant-shares.ts';
import { type Interval, toCallInterval } from '../routing/call-interval.ts';
import { summarize } from '../routing/call-stats.ts';

export interface OtlpLogsOptions {
  /**
   * The collector's URL. `/v1/logs` is added if missing, unless the URL comes from OTEL_EXPORTER_OTLP_LOGS_ENDPOINT.
   */
  readonly endpoint: string;
  readonly resource: Readonly<Record<string, string>>;
}

type LogRecord = Parameters<OTLPLogExporter['export']>[0][number];
type Content = Pick<LogRecord, 'attributes' | 'eventName' | 'severityNumber' | 'severityText'> & {
  body: string;
};
type Owner = { readonly tenant: string; readonly name: string };

const DELAY_MS = 500;
/** How long a stopping node waits for the collector to take the last records. */
const STOP_MS = 1_000;
/** Size limits. The size of a record is its number of characters, plus `record` for its other fields. */
const BYTES = { record: 512, batch: 256 * 1024 };
export const MAX_EXPORT_QUEUE_BYTES = 16 * 1024 ** 2;
const SCOPE = { name: 'fsched' };

const sizeOf = ({ body }: LogRecord): number => BYTES.record + String(body).length;

export class OtlpLogs implements AsyncDisposable {
  /** The number of records that did not reach the collector. */
  dropped = 0;
  readonly #deps: { readonly clock: Clock; readonly logger: Logger };
  readonly #exporter: OTLPLogExporter;
  readonly #resource: Resource;
  readonly #queue: LogRecord[] = [];
  readonly #queued = new TenantPool(MAX_EXPORT_QUEUE_BYTES);
  #timer: Cancel | null = null;
  #sending: Promise<void> = Promise.resolve();
  #works = true;
  #isStopped = false;

  constructor(
    { endpoint, resource }: OtlpLogsOptions,
    dependencies: { readonly clock: Clock; readonly logger: Logger },
  ) {
    this.#deps = dependencies;
    const url =
      endpoint === process.env.OTEL_EXPORTER_OTLP_LOGS_ENDPOINT
        ? endpoint
        : `${endpoint.replace(/\/+$/, '').replace(/\/v1\/logs$/, '')}/v1/logs`;
    this.#exporter = new OTLPLogExporter({ url });
    this.#resource = resourceFromAttributes(resource).merge(detectResources({ detectors: [envDetector] }));
  }

  addEntry(owner: Owner, { atMs, version, requestId, stream, text }: Omit<LogEntry, 'sequence'>): void {
    this.#add(owner, version, atMs, {
      body: text,
      // Ordinary output has no known severity.
      ...(stream === 'error' && { severityNumber: SeverityNumber.ERROR, severityText: 'ERROR' }),
      attributes: {
        ...(stream !== 'error' && { 'log.iostream': stream }),
        ...(requestId !== null && { 'faas.invocation_id': requestId }),
      },
    });
  }

  addStats(owner: Owner, version: number, interval: Interval): void {
    const { calls, errors, rejected, coldStarts, p50Ms, p95Ms, p99Ms } = summarize([
      toCallInterval(interval),
    ]);
    const figures = {
      calls,
      errors,
      rejected,
      cold_starts: coldStarts,
      p50_ms: p50Ms,
      p95_ms: p95Ms,
      p99_ms: p99Ms,
    };
    this.#add(owner, version, interval.atMs, {
      eventName: 'fsched.call_statistics',
      body: `calls=${calls} errors=${errors} rejected=${rejected}`,
      attributes: Object.fromEntries(
        Object.entries(figures).flatMap(([key, value]) => (value === null ? [] : [[`fsched.${key}`, value]])),
      ),
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    this.#timer?.();
    const sent = this.#sending.then(() => this.#send()).then(() => this.#exporter.shutdown());
    const waiting = new AbortController();
    await Promise.race([sent.catch(() => undefined), pause(this.#deps.clock, STOP_MS, waiting.signal)]);
    waiting.abort();
    this.#queue.length = 0;
  }

  #add({ tenant, name }: Owner, version: number, atMs: number, content: Content): void {
    if (this.#queued.remaining(tenant) <= 0) {
      this.dropped += 1;
      return;
    }
    const hrTime: [number, number] = [Math.floor(atMs / 1000), (atMs % 1000) * 1e6];
    const record: LogRecord = {
      ...content,
      attributes: {
        'faas.name': name,
        'faas.version': String(version),
        'fsched.tenant': tenant,
        ...content.attributes,
      },
      hrTime,
      hrTimeObserved: hrTime,
      resource: this.#resource,
      instrumentationScope: SCOPE,
      droppedAttributesCount: 0,
    };
    this.#queue.push(record);
    this.#queued.add(tenant, sizeOf(record));
    this.#sendSoon();
  }

  #sendSoon(): void {
    if (this.#timer !== null || this.#isStopped) return;
    this.#timer = this.#deps.clock.after(DELAY_MS, () => {
      this.#sending = this.#send();
    });
  }

  /** Sends one batch at a time. */
  async #send(): Promise<void> {
    while (this.#queue.length > 0) {
      let bytes = 0;
      const last = this.#queue.findIndex((record) => {
        bytes += sizeOf(record);
        return bytes >= BYTES.batch;
      });
      const batch = this.#queue.splice(0, last === -1 ? this.#queue.length : last + 1);
      for (const record of batch)
        this.#queued.add(String(record.attributes['fsched.tenant']), -sizeOf(record));
      const failure = await new Promise<string | null>((resolve) =>
        this.#exporter.export(batch, ({ code, error }) => resolve(code === 0 ? null : String(error))),
      ).catch(String);
      if (failure !== null) this.dropped += batch.length;
      if (failure !== null && this.#works) this.#deps.logger.warn({ reason: failure }, 'log export failed');
      if (failure === null && !this.#works) this.#deps.logger.info({}, 'log export resumed');
      this.#works = failure === null;
      // The remaining records fit in one batch. Newer records wait for the timer, to avoid one request per round trip.
      if (last === -1) break;
    }
    this.#timer = null;
    if (this.#queue.length > 0) this.#sendSoon();
  }
}
