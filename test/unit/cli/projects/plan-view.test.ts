import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describePlan, eventFieldsOf, openEndpointsOf } from '../../../../cli/projects/deploy/plan-view.ts';
import type { ProjectPlan } from '../../../../cli/projects/reading/plan.ts';
import { aRoute } from '../../../support/builders/routes.ts';
import { planOf, sam } from './read.ts';

const BARE = planOf(sam([]));
const functionName = BARE.functions[0]?.name ?? '';
const cors = { allowOrigins: ['*'] };
const route = aRoute('GET /', { functionName });
const linesOf = (changes: Partial<ProjectPlan>, label: string) =>
  describePlan({ ...BARE, ...changes })
    .map((line) => line.trim().replace(/ +/, ' '))
    .filter((line) => line.startsWith(`${label} `));

test("a plan's request has the settings of its routes in the API's spelling, and nothing that it lacks", () => {
  assert.deepEqual(eventFieldsOf(BARE), { schedules: [] });
  const sent = (http: ProjectPlan['http']) =>
    JSON.parse(JSON.stringify(eventFieldsOf({ ...BARE, http }).http));
  const plain = { method: 'GET', path: '/', payload: '2.0', access: 'public', function_name: functionName };
  assert.deepEqual(sent({ routes: [route] }), { routes: [plain] });
  assert.deepEqual(
    sent({
      routes: [{ ...route, preflight: cors, scopes: ['read'] }],
      cors,
      stage: 'dev',
      stageVariables: { a: 'b' },
      binaryMediaTypes: ['*/*'],
    }),
    {
      routes: [{ ...plain, preflight: { allow_origins: ['*'] }, scopes: ['read'] }],
      cors: { allow_origins: ['*'] },
      stage: 'dev',
      stage_variables: { a: 'b' },
      binary_media_types: ['*/*'],
    },
  );
});

test("a dry run marks a route that has its own or the project's CORS settings", () => {
  const marked = [
    { routes: [route] },
    { routes: [route], cors },
    { routes: [{ ...route, preflight: cors }] },
  ];
  assert.deepEqual(
    marked.map((http) => linesOf({ http }, 'route').join().endsWith(', CORS)')),
    [false, true, true],
  );
});

test("a dry run lists a function's own triggers, and marks the paused ones", () => {
  const source = { function_name: functionName, sqs: { queue_url: 'http://sqs.test/q' } };
  const sources = [
    { ...source, name: 'a' },
    { ...source, name: 'b', paused: true },
    { ...source, name: 'c', function_name: 'other' },
  ];
  assert.match(linesOf({ sources }, 'trigger').join('|'), /^trigger a: [^|,]+\|trigger b: [^|]+, paused$/);
});

test('the open endpoints are public routes, routes with an authorizer and public URLs', () => {
  const routes = [
    route,
    aRoute('GET /a', { access: 'token' }),
    aRoute('GET /b', { access: 'token', authorizer: 'jwt' }),
  ];
  const withUrl = (type: string) => planOf(sam([`FunctionUrlConfig: {AuthType: ${type}}`]));
  assert.deepEqual(openEndpointsOf({ ...withUrl('AWS_IAM'), http: { routes } }), [
    'GET / (public)',
    'GET /b (jwt)',
  ]);
  assert.deepEqual(openEndpointsOf(withUrl('NONE')), ['the URL of shop-fn']);
});

test('a dry run does not mark an active schedule', () => {
  const schedules = [{ name: 's', functionName, cron: '@daily', timezone: 'UTC', event: {}, paused: false }];
  assert.deepEqual(linesOf({ schedules }, 'schedule'), ['schedule s: @daily UTC']);
});
