/** A mock trace collector that accepts OTLP as JSON over HTTP and stores all spans. */
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface CollectedSpan {
  readonly traceId: string;
  readonly spanId: string;
  /** The id of the parent span. It is empty for the root span of a trace. */
  readonly parentSpanId: string;
  readonly name: string;
  /** The attribute `fsched.node.name`. */
  readonly node: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly attributes: Readonly<Record<string, string | number>>;
  readonly error: string | null;
}

interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue?: string; readonly intValue?: number | string };
}

const valuesOf = (attributes: readonly Attribute[] = []): Record<string, string | number> =>
  Object.fromEntries(
    attributes.map(({ key, value }) => [key, value.stringValue ?? Number(value.intValue)] as const),
  );

export class TraceCollector implements AsyncDisposable {
  readonly spans: CollectedSpan[] = [];
  /** The status of the responses to exporters. */
  status = 200;
  readonly #server: Server;

  private constructor() {
    this.#server = createServer(async (request, response) => {
      const body = await text(request);
      if (request.url === '/v1/traces' && this.status === 200) this.#take(JSON.parse(body));
      response.writeHead(this.status, { 'content-type': 'application/json' }).end('{}');
    });
  }

  static async start(): Promise<TraceCollector> {
    const collector = new TraceCollector();
    await new Promise<void>((resolve) => collector.#server.listen(0, '127.0.0.1', resolve));
    return collector;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  // biome-ignore lint/suspicious/noExplicitAny: the OTLP request has no types here
  #take({ resourceSpans }: any): void {
    for (const { resource, scopeSpans } of resourceSpans) {
      const node = String(valuesOf(resource.attributes)['fsched.node.name']);
      for (const span of scopeSpans.flatMap(({ spans }: { readonly spans: unknown[] }) => spans))
        this.spans.push({
          traceId: span.traceId,
          spanId: span.spanId,
          parentSpanId: span.parentSpanId ?? '',
          name: span.name,
          node,
          attributes: valuesOf(span.attributes),
          fromMs: Number(span.startTimeUnixNano) / 1e6,
          toMs: Number(span.endTimeUnixNano) / 1e6,
          error: span.status?.code === 2 ? span.status.message : null,
        });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}
