/** How the swarm calls each route. A GET route joins by itself, once `parameterOf` knows its parameters. */
import { SCOPE_OF } from '../../../unit/node/api/rest/routes.ts';
import { type Body, formOf, RAW, type Reply } from '../caller.ts';
import { type Draw, NIGHTLY, REPOSITORY, STAGES, TENANTS } from './draw.ts';

export interface Request {
  readonly route: string;
  readonly path: string;
  readonly body?: Body;
  readonly headers?: Readonly<Record<string, string>>;
  /** For the ledger: the body that says in full what this one refers to. */
  readonly meaning?: object;
}

/** @param words the parameters of the route's path, in their order */
export function requestOf(route: string, words: readonly string[], body?: object): Request {
  const left = [...words];
  const path = route.replace(/^\w+ /, '').replace(/\{\w+\}/g, () => encodeURIComponent(left.shift() ?? ''));
  return { route, path, body };
}

/** `code` uploads a file, and `settings` draws from the features of the seed. */
export interface Supplies {
  code(): Promise<{ readonly sha256: string; readonly file_name: string }>;
  settings(): object;
  read(path: string): Promise<Reply['json']>;
}

type Parts = Omit<Request, 'route' | 'path'> & { readonly query?: string; readonly name?: string };
type Recipe = (draw: Draw, supplies: Supplies) => Parts | Promise<Parts>;

const DAY = 86_400;
const plain: Recipe = () => ({});
/** For an object that is not in the replicated state. */
const listed =
  (path: string, list: string): Recipe =>
  async (_, { read }) => ({ name: (await read(path))?.[list]?.[0]?.id ?? 'unknown' });
const json =
  (body: (draw: Draw, supplies: Supplies) => object | Promise<object>): Recipe =>
  async (draw, supplies) => ({ body: await body(draw, supplies) });

const submission = (d: Draw) => ({
  function_name: d.reference(),
  parameters: d.event(),
  ...d.some(0.2, {
    secrets: { file: 'eA==' },
    retries: 1,
    after: d.id('run', 'run.spec.id'),
    requires: ['gpu'],
  }),
});
const deployment = async (d: Draw, s: Supplies) => ({
  name: d.newFunction(),
  ...(await s.code()),
  ...s.settings(),
});
const source = (d: Draw, functionName: string) => ({
  function_name: functionName,
  sqs: { queue_url: `https://sqs.eu-west-1.amazonaws.com/123456789012/${d.stamp()}` },
});
const routes = (d: Draw, name: string) => ({
  routes: Array.from({ length: d.of(1, 1, 300) }, (_, at) => ({
    method: 'GET',
    path: `/${at}`,
    function_name: name,
  })),
});
const cron = (d: Draw) => d.of('* * * * *', NIGHTLY.cron);
const backupSettings = json((d) => ({
  repository: REPOSITORY.address,
  password:
    d.rows.some(({ type }) => type === 'backup-plan') && d.random.chance(0.1) ? 'wrong' : REPOSITORY.password,
  access_key_id: 'id',
  secret_access_key: 'key',
  ...d.some(0.5, { keep_seconds: d.of(3600, 400 * DAY), cron: cron(d) }),
}));
const failedEvents = json((d) =>
  d.of({ function_name: d.function() }, { run_ids: [d.id('run', 'run.spec.id')] }),
);

async function project(d: Draw, s: Supplies): Promise<object> {
  const [name, alias] = d.aliased().split('@');
  const main = { ...(await deployment(d, s)), ...d.of({}, {}, { alias: d.alias() }, { name, alias }) };
  const reference = 'alias' in main ? `${main.name}@${main.alias}` : main.name;
  return {
    functions: [main, ...d.of([], [], [{ ...main, name: 'second', ...d.of({}, { volumes: [] }) }])],
    ...d.some(0.5, {
      schedules: [
        { name: d.name(), function_name: reference, cron: cron(d), ...d.some(0.7, { event: d.event() }) },
      ],
      event_sources: [{ name: d.name(), ...source(d, reference) }],
      http: routes(d, reference),
    }),
  };
}

/** A text says why the route is not drawn. */
export const RECIPES: Readonly<Record<string, Recipe | string>> = {
  'GET /events': 'its response never ends',
  'DELETE /instances/{instance_id}': listed('/instances', 'instances'),
  'GET /deployments/failed/{id}': listed('/deployments/failed', 'failed_deployments'),
  'GET /tls-check': (d) => ({ query: `domain=${d.existing('domain', 'domain.name', d.domain())}` }),
  'GET /predictor/explain': (d) => ({ query: `task_id=${d.id('task', 'task.id')}` }),
  'DELETE /functions/{name}/aliases/{alias}': (d) => ({ name: d.aliased().split('@')[0] ?? '' }),
  'POST /cluster/backup': plain,
  'POST /cluster/worker/add': json(() => ({ host: '10.9.9.9' })),
  'DELETE /cluster/workers/{id}': 'the fault `replace a node` sends it, and keeps the quorum',
  'POST /cluster/workers/{id}/drain': json((d) => ({ drained: d.random.chance(0.4) })),
  'PUT /cluster/workers/{id}/log-level': json(() => ({ level: 'info' })),
  'POST /cluster/master/transfer': json(() => ({})),
  'POST /cluster/promote': plain,
  'POST /predictor/model/select': json(() => ({ version: 0 })),
  'POST /predictor/model/train': 'the model is not simulated',
  'POST /controller/task/benchmark': 'simulated machines have no profiler',
  'POST /controller/task/new': (d) => {
    const [body, headers] = formOf({ name: d.newFunction() }, { name: 'main.js', content: d.code() });
    return { body, headers };
  },
  'POST /controller/task/run': json((d) => ({
    task_id: d.id('task', 'task.id'),
    command: 'node',
    input_size: 1,
    parameters: d.event(),
    unmeasured: true,
  })),
  'POST /files': (d) => ({ body: d.code(), headers: RAW }),
  'POST /functions': json(deployment),
  'POST /deployments/plan': json(deployment),
  'PATCH /functions/{name}': json((d, s) => ({
    ...s.settings(),
    ...d.some(0.1, { url: null, volumes: null }),
  })),
  'POST /functions/{name}/rollback': (d) => {
    const name = d.function();
    return { name, body: { version: d.version(name) } };
  },
  'POST /functions/{name}/volume-plan': json(() => ({ rollback: 1 })),
  'POST /functions/{name}/exec': json((d) => ({ command: d.command() })),
  'POST /functions/{name}/request': (d) => ({ name: d.server(), body: { path: '/' } }),
  'POST /functions/{name}/invoke': (d) => ({
    name: d.reference(),
    body: d.event(),
    ...d.of({}, {}, { query: 'durable=true' }, { headers: { prefer: 'respond-async' } }),
  }),
  'PUT /functions/{name}/aliases/{alias}': (d) => {
    const name = d.function();
    const version = d.version(name);
    const pinned = { version, ...d.some(0.5, { canary: { version: version === 1 ? 2 : 1, weight: 0.5 } }) };
    return {
      name,
      body: { ...d.of(pinned, pinned, { version: 'latest' }), ...d.some(0.2, { url: 'public' }) },
    };
  },
  'PUT /tasks/{task_id}/limits': json((d) => ({ max_running: d.of(1, null) })),
  'DELETE /tasks/{task_id}': (d) => ({ query: `force=${d.of(true, false)}` }),
  'PUT /projects/{name}': async (d, s) => ({
    name: d.of(d.name(), d.existing('project', 'project.name')),
    body: await project(d, s),
  }),
  'POST /projects/{name}/rollback':
    'the action `roll a project back` sends it, with a release that the ledger knows',
  'PATCH /secrets': json((d) => ({ secrets: { STORED: d.random.chance(0.85) ? d.storedSecret() : null } })),
  'PUT /stages/{tenant}': (d) => {
    const name = d.of(...Object.keys(STAGES));
    return { name, body: { branch: STAGES[name] } };
  },
  'POST /submit': json(submission),
  'POST /runs/batch': json((d) => ({ runs: [submission(d), submission(d)] })),
  'POST /runs/cancel': json((d) => ({ run_ids: [d.id('run', 'run.spec.id')] })),
  'POST /arrays': json((d) => ({
    function_name: d.reference(),
    ...d.of({ items: [d.event(), d.event()] }, { items: [d.event()], size: 3 }),
  })),
  'POST /arrays/{array_id}/items': json((d) => ({ offset: 1, items: [d.event(), d.event()] })),
  'POST /arrays/{array_id}/cancel': plain,
  'POST /arrays/{array_id}/retry-failed': json(() => ({ include_cancelled: true })),
  'POST /failed-events/replay': failedEvents,
  'POST /failed-events/discard': failedEvents,
  'POST /schedules': json((d) => ({
    name: d.name(64),
    function_name: d.reference(),
    cron: cron(d),
    ...d.of({ parameters: d.event() }, { parameters: d.event() }, { command: d.command() }),
  })),
  'POST /schedules/{name}/pause': json((d) => ({ paused: d.of(true, false) })),
  'POST /webhooks': json((d) => ({
    name: d.name(64),
    url: d.url(),
    events: d.of('runs', 'problems', 'heartbeat'),
    secret: 'A'.repeat(32),
    ...d.some(0.3, { function_name: d.function() }),
  })),
  'POST /triggers': json((d) => ({
    name: d.name(64),
    function_name: d.reference(),
    url: 'amqp://user:password@broker.test',
    queue: d.stamp().padEnd(d.of(0, 200), 'n'),
  })),
  'PUT /event-sources/{name}': (d) => ({
    name: d.name(64),
    body: {
      ...source(d, d.reference()),
      credentials: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' },
    },
  }),
  'POST /event-sources/{name}/pause': json((d) => ({ paused: d.of(true, false) })),
  'PUT /routes/{name}': (d) => ({ name: d.of('site', d.name()), body: routes(d, d.reference()) }),
  'PUT /domains/{name}': (d) => ({
    name: d.domain(),
    body: {
      target: d.of(d.of(d.function(), d.aliased()), `routes:${d.existing('route-set', 'routeSet.name')}`),
    },
  }),
  'PUT /domain-grants/{pattern}': json((d) => ({ tenant: d.tenant })),
  'DELETE /domain-grants/{pattern}': (d) => ({ query: `force=${d.of(true, false)}` }),
  'PUT /registries/{registry}': json((d) => ({ username: d.name(), password: 'password' })),
  'PUT /volumes/{name}': (d) => ({
    name: d.name(),
    query: 'force=true',
    body: '{"note":"imported"}',
    headers: RAW,
  }),
  'POST /volumes/{name}/export': plain,
  'POST /volumes/{name}/accept': plain,
  'POST /volumes/{name}/restore': json((d) => d.of({ force: true }, { as: d.name() })),
  'PUT /backups/plan': backupSettings,
  'POST /backups/plan/preview': backupSettings,
  'POST /backups': plain,
  'PUT /tenants/{name}': (d) => ({
    name: d.of(...TENANTS),
    body: d.some(0.2, {
      weight: 3,
      network: ['public'],
      limits: { runs: 8, queued: 2 },
      retention: { runs: 1 },
    }),
  }),
  'POST /tokens': json((d) => ({
    kind: 'api',
    name: d.name(64),
    tenant: d.tenant,
    ...d.of(
      { scope: 'invoke', calls: [d.of(`${d.anyTenant()}/a`, d.function())] },
      { scope: 'read', ttl_seconds: 60 },
    ),
  })),
  'POST /tokens/{id}/rotate': plain,
  'POST /tokens/{id}/confirm': plain,
};

/** By the first part of the path, and the parameter's name. */
const parameters = (d: Draw): Readonly<Record<string, () => string>> => ({
  'functions name': d.function,
  'functions alias': () => d.of(d.alias(), d.existing('alias', 'alias.name', 'live')),
  'tasks task_id': () => d.id('task', 'task.id'),
  'projects name': () => d.existing('project', 'project.name'),
  'runs run_id': () => d.id('run', 'run.spec.id'),
  'runs name': () => 'out.txt',
  'runs attempt': () => '1',
  'failed-events run_id': () => d.id('run', 'run.spec.id'),
  'arrays array_id': () => d.id('array', 'header.spec.id'),
  'files sha256': () => d.existing('file', 'file.sha256', '0'.repeat(64)),
  'schedules name': () => d.existing('schedule', 'state.schedule.name'),
  'webhooks name': () => d.existing('webhook', 'state.webhook.name').replace('monitor', 'a'),
  'triggers name': () => d.existing('trigger', 'trigger.settings.name'),
  'event-sources name': () => d.existing('event-source', 'source.settings.name'),
  'routes name': () => d.existing('route-set', 'routeSet.name'),
  'domains name': () => d.existing('domain', 'domain.name', d.domain()),
  'domain-grants pattern': () => d.of('*.example.org', 'www.example.org'),
  'volumes name': () => d.existing('volume', 'volume.name'),
  'registries registry': () => 'registry.test',
  'cluster id': () => d.id('member', 'member.id'),
  'stages tenant': d.stage,
  'tenants name': d.anyTenant,
  'tokens id': () => d.id('api-token', 'token.id'),
});

const recipeOf = (route: string): Recipe | string | undefined =>
  RECIPES[route] ?? (/^(GET|DELETE) /.test(route) ? plain : undefined);

export const DRAWN = Object.keys(SCOPE_OF).filter((route) => typeof recipeOf(route) !== 'string');

/** @throws for a route that has no recipe, or an unknown parameter */
export async function drawRequest(route: string, draw: Draw, supplies: Supplies): Promise<Request> {
  const recipe = recipeOf(route);
  if (typeof recipe !== 'function') throw new Error(`${route} needs a recipe, or a reason for having none`);
  const { name, query, ...rest } = await recipe(draw, supplies);
  const [, template = ''] = route.split(' ');
  const path = template.replace(/\{(\w+)\}/g, (_, key) => {
    const value = (key !== 'alias' && name) || parameters(draw)[`${template.split('/')[1]} ${key}`]?.();
    if (value === undefined) throw new Error(`the swarm cannot draw {${key}} of ${route}`);
    return encodeURIComponent(value);
  });
  return { route, path: query ? `${path}?${query}` : path, ...rest };
}
