/** A mock of an OTLP collector for logs, on loopback. */
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { listenOnFreePort } from './local-server.ts';

interface WireRecord {
  readonly body: { readonly stringValue: string };
  readonly eventName?: string;
  readonly severityText?: string;
  readonly attributes: readonly { readonly key: string; readonly value: object }[];
}

interface ExportRequest {
  readonly resourceLogs: readonly { readonly scopeLogs: readonly { readonly logRecords: WireRecord[] }[] }[];
}

/** Starts the collector. It stores each log record and its attributes as one flat object. */
export async function startLogCollector(status = 200) {
  const records: Record<string, unknown>[] = [];
  const server = createServer(async (request, response) => {
    const sent = (await json(request).catch(() => null)) as ExportRequest | null;
    if (sent === null || request.url !== '/v1/logs') return void response.writeHead(404).end();
    for (const { logRecords } of sent.resourceLogs.flatMap(({ scopeLogs }) => scopeLogs))
      for (const { body, eventName, severityText, attributes } of logRecords) {
        const pairs = attributes.map(({ key, value }) => [key, Object.values(value)[0]]);
        records.push({ body: body.stringValue, eventName, severityText, ...Object.fromEntries(pairs) });
      }
    response.writeHead(status, { 'content-type': 'application/json' }).end('{}');
  });
  const port = await listenOnFreePort(server);
  return {
    url: `http://127.0.0.1:${port}`,
    records,
    [Symbol.asyncDispose]: () => {
      server.closeAllConnections();
      return server[Symbol.asyncDispose]();
    },
  };
}
