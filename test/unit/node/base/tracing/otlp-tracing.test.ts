import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, test } from 'node:test';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import { OtlpTracing } from '../../../../../node/base/tracing/otlp-tracing.ts';
import { type Span, traced } from '../../../../../node/base/tracing/tracing.ts';
import { DaemonLog } from '../../../../../node/daemon/log.ts';
import { isSampled } from '../../../../../protocols/schema/trace.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { TraceCollector } from '../../../../support/trace-collector.ts';

const RUN = 'c0ffee00000000000000000000000001';
const CLIENT = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';

function tracingTo(endpoint: string, warnings: string[] = []): OtlpTracing {
  const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) };
  const resource = { 'service.name': 'fsched', 'fsched.node.name': 'alpha' };
  return new OtlpTracing({ endpoint, resource }, { clock: systemClock, random: systemRandom, logger });
}

test('finished spans are exported with their preassigned ids, even if they predate this process', async () => {
  await using collector = await TraceCollector.start();
  const tracing = tracingTo(`${collector.url}/`);
  const run = tracing.ofRun({ id: RUN });
  assert.equal(run, `00-${RUN}-0000000000000001-01`);
  const part = tracing.within(run);
  tracing.record({ at: part, cause: run, name: 'queue', fromMs: 1_000_000.25, toMs: 1_000_002 });
  tracing.record({
    at: run,
    cause: null,
    name: 'run',
    fromMs: 1_000_000,
    toMs: 1_000_003,
    error: 'it failed',
  });
  await tracing[Symbol.asyncDispose]();
  const [queue, whole] = collector.spans;
  assert.ok(queue && whole);
  assert.deepEqual([queue.traceId, queue.parentSpanId, queue.node], [RUN, whole.spanId, 'alpha']);
  assert.deepEqual([queue.fromMs, queue.toMs, queue.error], [1_000_000.25, 1_000_002, null]);
  assert.deepEqual([whole.spanId, whole.parentSpanId, whole.error], ['0000000000000001', '', 'it failed']);
});

test('a run continues the trace of its client, and inherits its sampling decision', () => {
  const tracing = tracingTo('http://127.0.0.1:9');
  const unsampled = CLIENT.replace(/01$/, '00');
  assert.equal(tracing.ofRun({ id: RUN, traceparent: CLIENT }), `${CLIENT.slice(0, 36)}0000000000000001-01`);
  assert.equal(tracing.within(tracing.ofRun({ id: RUN, traceparent: unsampled })).slice(-2), '00');
  assert.equal(tracing.ofRun({ id: 'by another name' }), null);
});

test('new traces are sampled by ratio, with the same decision on every node', () => {
  process.env.OTEL_TRACES_SAMPLER = 'parentbased_traceidratio';
  process.env.OTEL_TRACES_SAMPLER_ARG = '0.25';
  after(() => {
    delete process.env.OTEL_TRACES_SAMPLER;
    delete process.env.OTEL_TRACES_SAMPLER_ARG;
  });
  const tracing = tracingTo('http://127.0.0.1:9');
  const told = ['3fffffff', '40000000'].map((first) => tracing.ofRun({ id: first.padEnd(32, '1') }));
  assert.deepEqual(
    told.map((at) => at !== null && isSampled(at)),
    [true, false],
  );
  assert.equal(isSampled(tracing.within(CLIENT)), true);
});

test('a failing collector causes one warning, and does not block shutdown', async () => {
  await using collector = await TraceCollector.start();
  collector.status = 400;
  const warnings: string[] = [];
  const tracing = tracingTo(collector.url, warnings);
  const at = tracing.within(null);
  tracing.record({ at, cause: null, name: 'nothing', fromMs: 1, toMs: 2 });
  await tracing[Symbol.asyncDispose]();
  assert.deepEqual(warnings, ['trace export failed']);
});

test('a step gets a span whether it succeeds, fails or throws, and still runs if there is no trace', async () => {
  const told: Pick<Span, 'name' | 'error'>[] = [];
  const tracing = {
    within: () => CLIENT,
    ofRun: () => null,
    record: ({ name, error = null }: Span) => void told.push({ name, error }),
  };
  const deps = { tracing, clock: systemClock };
  assert.equal(await traced(deps, { cause: CLIENT, name: 'well' }, async () => 1), 1);
  await traced(
    deps,
    { cause: CLIENT, name: 'ill' },
    async () => 2,
    (value) => `got ${value}`,
  );
  await assert.rejects(traced(deps, { cause: CLIENT, name: 'worse' }, () => Promise.reject(new Error('no'))));
  assert.equal(await traced(deps, { cause: undefined, name: 'untold' }, async (at) => at), null);
  assert.deepEqual(told, [
    { name: 'well', error: null },
    { name: 'ill', error: 'got 2' },
    { name: 'worse', error: 'Error: no' },
  ]);
});

test('a log level change applies to all child loggers, and lines about a run carry its trace id', () => {
  const lines: [string, object][] = [];
  const write = (fields: object, message: string) => void lines.push([message, fields]);
  const sink = { error: write, warn: write, info: write, debug: write, child: () => sink };
  const log = new DaemonLog({ level: 'warn' }, { sink });
  const part = log.child({ room: 'master' });
  part.info({}, 'not yet');
  log.level = 'debug';
  part.debug({ runId: 'r' }, 'no trace');
  log.traceOfRun = (run) => (run === 'r' ? 't' : null);
  part.warn({ run: 'r' }, 'traced');
  part.warn({ run: 'other' }, 'unknown');
  log.level = 'silent';
  part.error({}, 'too late');
  assert.deepEqual(lines, [
    ['log level changed', { now: 'debug', was: 'warn' }],
    ['no trace', { runId: 'r' }],
    ['traced', { run: 'r', trace_id: 't' }],
    ['unknown', { run: 'other' }],
  ]);
});

test('OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is used as given, and a base URL gets /v1/traces', async (t) => {
  await using server = createServer(
    (request, response) =>
      void request.resume().on('end', () => response.writeHead(200, { connection: 'close' }).end('{}')),
  );
  const base = `http://127.0.0.1:${await listenOnFreePort(server)}`;
  process.env.OTEL_EXPORTER_OTLP_TRACES_ENDPOINT = `${base}/ingest/spans?team=a`;
  t.after(() => delete process.env.OTEL_EXPORTER_OTLP_TRACES_ENDPOINT);
  for (const [given, path] of [
    ['/ingest/spans?team=a', '/ingest/spans?team=a'],
    ['/otlp/', '/otlp/v1/traces'],
  ]) {
    const received = once(server, 'request');
    const tracing = tracingTo(base + given);
    tracing.record({ at: CLIENT, cause: null, name: 'run', fromMs: 1, toMs: 2 });
    await tracing[Symbol.asyncDispose]();
    assert.equal((await received)[0].url, path);
  }
});
