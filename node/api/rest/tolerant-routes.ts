/**
 * The released routes that ignored unknown keys, and therefore still accept them, with a warning. Never add to these
 * lists: a new route refuses unknown keys.
 */

/** The routes of the first release that take a body or a query. They accept unknown keys in both. */
const FIRST_RELEASE = new Set([
  'POST /submit',
  'POST /controller/task/run',
  'POST /controller/task/benchmark',
  'POST /controller/task/new',
  'POST /cluster/worker/add',
  'POST /predictor/model/select',
  'POST /predictor/model/train',
  'DELETE /cluster/workers/:id',
  'DELETE /runs/:run_id',
  'GET /cluster',
  'GET /cluster/worker/list',
  'GET /cluster/workers',
  'GET /predictor/explain',
  'GET /predictor/model',
  'GET /runs',
  'GET /runs/:run_id',
  'GET /runs/:run_id/output',
  'GET /scheduler/generosity',
  'GET /tasks',
  'GET /tasks/:task_id',
]);

/** The routes of 0.2.0 that had no query parameters, by method. They accept unknown keys in the query. */
const WITHOUT_QUERY = new Set(
  Object.entries({
    GET: `
    / /calls /cluster/blob-store /files /functions/:name /functions/:name/aliases/:alias /healthz /instances
    /livez /metrics /openapi.json /projects /projects/:name /readyz /registries /routes /routes/:name
    /runs/:run_id/files/:name /runs/:run_id/value /schedules /schedules/:name /tenants /tokens /triggers
    /triggers/:name /ui /ui/:file /webhooks /whoami`,
    POST: `
    /arrays /arrays/:array_id/cancel /arrays/:array_id/items /arrays/:array_id/retry-failed /cluster/backup
    /cluster/master/transfer /cluster/workers/:id/drain /deployments/plan /files /functions
    /functions/:name/rollback /runs/batch /runs/cancel /schedules /schedules/:name/pause /tokens
    /tokens/:id/rotate /triggers /webhooks`,
    PUT: `
    /cluster/workers/:id/log-level /functions/:name/aliases/:alias /projects/:name /registries/:registry
    /routes/:name /tasks/:task_id/limits /tenants/:name`,
    PATCH: '/functions/:name',
    DELETE: `
    /arrays/:array_id /files/:sha256 /instances/:instance_id /projects/:name /registries/:registry
    /routes/:name /runs/:run_id/files /schedules/:name /tenants/:name /tokens/:id /triggers/:name
    /webhooks/:name`,
  }).flatMap(([method, urls]) =>
    urls
      .trim()
      .split(/\s+/)
      .map((url) => `${method} ${url}`),
  ),
);

/** Returns where a route accepts unknown keys. */
export function toleranceOf(method: string, url: string): 'everywhere' | 'query' | 'nowhere' {
  const route = `${method === 'HEAD' ? 'GET' : method} ${url}`;
  if (FIRST_RELEASE.has(route)) return 'everywhere';
  return WITHOUT_QUERY.has(route) ? 'query' : 'nowhere';
}
