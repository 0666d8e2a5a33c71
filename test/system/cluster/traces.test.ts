import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { get } from 'node:http';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { BUNDLE, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { TraceCollector } from '../../support/trace-collector.ts';
import { NODE } from './programs.ts';

const CLIENT = { trace: '4bf92f3577b34da6a3ce929d0e0e4736', span: '00f067aa0ba902b7' };
/** Prints the trace context that the program would pass on to its own calls. */
const REPORTER = 'console.log(process.env.TRACEPARENT ?? "nothing")';

test("a run's spans on all nodes form one trace, which extends from the client to the program", async () => {
  await using collector = await TraceCollector.start();
  await using cluster = await TestCluster.of(2, ['--otlp-endpoint', collector.url]);
  const follower = await cluster.follower();
  await follower.upload('teller.mjs', REPORTER, { command: NODE });
  const environment = { ...follower.environment, TRACEPARENT: `00-${CLIENT.trace}-${CLIENT.span}-01` };
  // Retry, because a run ignores the client's trace until all members have reported that they store trace contexts.
  const spans = await eventually('a complete span tree', async () => {
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [BUNDLE, 'submit', 'teller', '--wait', '300s', '--json'],
      { env: environment },
    );
    const { run_id: id, result } = JSON.parse(stdout);
    const ofRun = ({ name, attributes }: { name: string; attributes: Readonly<Record<string, unknown>> }) =>
      name === 'run teller' && attributes['fsched.run'] === id;
    const run = await eventually('the run', () => collector.spans.find(ofRun));
    if (run.traceId !== CLIENT.trace) return null;
    const [, trace, program] = result.stdout.trim().split('-');
    await eventually('its program', () => collector.spans.find(({ spanId }) => spanId === program));
    // Each node exports its own spans on its own schedule.
    return eventually('all intermediate spans', () => {
      const told = collector.spans.filter(({ traceId }) => traceId === trace);
      const known = new Set([CLIENT.span, ...told.map(({ spanId }) => spanId)]);
      return told.every(({ parentSpanId }) => known.has(parentSpanId)) && told;
    });
  });
  const nameOf = (id: string): string =>
    id === CLIENT.span ? 'client' : (spans.find(({ spanId }) => spanId === id)?.name ?? 'nowhere');
  const arrows = new Set(spans.map(({ name, parentSpanId }) => `${nameOf(parentSpanId)} > ${name}`));
  for (const arrow of [
    'client > POST /submit',
    'POST /submit > POST /submit',
    'POST /submit > run teller',
    'run teller > commit',
    'run teller > dispatch',
    'dispatch > attempt',
    'attempt > partition',
    'attempt > file',
    'attempt > program',
    'attempt > result',
  ])
    assert.ok(arrows.has(arrow), `${arrow} of ${[...arrows].join(', ')}`);
  assert.ok(new Set(spans.map(({ node }) => node)).size >= 2);
  assert.ok(spans.every(({ fromMs, toMs, error }) => fromMs <= toMs && error === null));
});

test("a visitor's GET is traced with its route and path, and a read of the API is not", async () => {
  await using collector = await TraceCollector.start();
  await using cluster = await TestCluster.of(1, [
    '--otlp-endpoint',
    collector.url,
    '--function-urls',
    '127.0.0.1:0',
  ]);
  using user = new FunctionUser(cluster.first);
  user.write({ 'shop.mjs': 'export const handler = () => "ok";' });
  await user.ok('deploy', 'shop.mjs');
  const routes = [{ method: 'GET', path: '/items/{id}', function_name: 'shop', access: 'public' }];
  const { url } = await new TenantCaller(cluster.first).ok('PUT', '/routes/site', { routes });
  await cluster.first.get('/functions');
  const { host, port } = new URL(url);
  await new Promise((resolve, reject) =>
    get({ host: '127.0.0.1', port, path: '/items/7?key=1', headers: { host } }, (response) =>
      response.resume().on('end', resolve),
    ).on('error', reject),
  );
  const span = await eventually('the span', () =>
    collector.spans.find(({ name }) => name === 'GET /items/{id}'),
  );
  assert.partialDeepStrictEqual(span.attributes, {
    'http.route': '/items/{id}',
    'url.path': '/items/7',
    'faas.name': 'shop',
  });
  assert.ok(!collector.spans.some(({ name }) => name === 'GET /functions'));
});
