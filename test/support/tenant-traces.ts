/** Fills a tenant with recognizable data on real daemons, and searches every readable route for that data. */
import assert from 'node:assert/strict';
import { readBackup } from '../../node/cluster/recovery/backup-file.ts';
import type { StateStore } from '../../node/cluster/state/state-store.ts';
import { SCOPE_OF } from '../unit/node/api/rest/routes.ts';
import type { DaemonProcess } from './daemon-process.ts';
import { eventually } from './eventually.ts';
import { FunctionUser } from './function-user.ts';
import { TenantCaller } from './tenant-caller.ts';

export const MARK = 'hush';
export const ONCE = { 'idempotency-key': 'once' };

/** The ids of a tenant's objects, by the name of their path parameter. */
export type Traces = Readonly<Record<'run_id' | 'task_id' | 'array_id' | 'id', readonly string[]>>;

export async function createTenant(node: DaemonProcess, tenant: string): Promise<TenantCaller> {
  const admin = new TenantCaller(node);
  await admin.ok('PUT', `/tenants/${tenant}`, {});
  const { token } = await admin.ok('POST', '/tokens', { kind: 'api', scope: 'admin', tenant });
  return new TenantCaller(node, { token });
}

export async function deleteTenant(node: DaemonProcess, tenant: string): Promise<void> {
  const admin = new TenantCaller(node, { actsFor: tenant });
  for (const { task_id } of (await admin.ok('GET', '/tasks')).tasks)
    await admin.ok('DELETE', `/tasks/${task_id}?force=true`);
  await admin.ok('DELETE', `/tenants/${tenant}`);
}

export async function backedUpState(node: DaemonProcess): Promise<StateStore> {
  const { body } = await node.fetch('/cluster/backup', { method: 'POST' });
  return (await readBackup(body ?? assert.fail())).stateStore;
}

/** Deploys the handler `web`, which logs its input. */
export async function deployWeb(node: DaemonProcess, tenant: string): Promise<void> {
  using user = new FunctionUser(node);
  user.write({ 'web.py': 'def handler(event):\n    print(event)\n' });
  await user.ok('deploy', 'web.py', '--tenant', tenant);
}

/** The nodes need `--runs-in-memory 1`, so that a run is archived. */
export async function leaveTraces(node: DaemonProcess, tenant: string): Promise<Traces> {
  const api = new TenantCaller(node, { actsFor: tenant });
  const taskId = await api.upload(MARK, `echo ${MARK} | tee out; [ "$FSCHED_ATTEMPT" = 2 ]`);
  const run = { function_name: MARK };
  const archived = await api.ok('POST', '/submit?wait=300', { ...run, retries: 1, outputs: ['out'] }, ONCE);
  const { array_id } = await api.ok('POST', '/arrays', { ...run, items: [MARK, MARK] }, ONCE);
  await api.ok('POST', '/schedules', { ...run, name: MARK, cron: '0 0 29 2 *' });
  await api.ok('PUT', `/registries/${MARK}.test`, { username: MARK, password: MARK });
  const headers = { ...api.headers, 'content-type': 'application/octet-stream' };
  const { sha256 } = (await node.request('/files', { method: 'POST', headers, body: MARK })).json;
  const refused = await api.request('POST', '/functions', { sha256, file_name: `${MARK}.zip` });
  const [failure] = (await api.ok('GET', '/deployments/failed')).failed_deployments;
  assert.ok(failure, JSON.stringify(refused.json));
  await eventually('the archive', async () => (await backedUpState(node)).run(archived.run_id) === undefined);
  const recent = await api.ok('POST', '/submit?wait=300', run);
  return {
    run_id: [archived.run_id, recent.run_id],
    task_id: [taskId],
    array_id: [array_id],
    id: [failure.id, sha256],
  };
}

/** Returns the routes at which the caller finds traces. A route with an unknown path parameter fails the test. */
export async function routesWithTraces(
  node: DaemonProcess,
  caller: TenantCaller,
  traces: Traces,
): Promise<string[]> {
  const values: Record<string, readonly string[]> = {
    ...traces,
    name: [MARK, 'web', 'out'],
    alias: [MARK],
    attempt: ['1'],
  };
  const expand = (path: string): string[] => {
    const [slot, name = ''] = /\{(\w+)\}/.exec(path) ?? [];
    if (slot === undefined) return [path];
    return (values[name] ?? assert.fail(`no value for ${path}`)).flatMap((each) =>
      expand(path.replace(slot, each)),
    );
  };
  const words = [MARK, ...Object.values(traces).flat()];
  const found = new Set<string>();
  for (const [route, scope] of Object.entries(SCOPE_OF)) {
    const [method, template = ''] = route.split(' ');
    if (method !== 'GET' || scope === 'probe' || template.startsWith('/ui')) continue;
    for (const path of expand(template)) {
      const text = path === '/events' ? await pastEvents(node, caller) : await read(node, caller, path);
      if (words.some((word) => text.includes(word))) found.add(template);
    }
  }
  return [...found];
}

async function read(node: DaemonProcess, { headers }: TenantCaller, path: string): Promise<string> {
  const response = await node.fetch(path, { headers });
  const text = await response.text();
  assert.ok([200, 400, 403, 404, 409, 410].includes(response.status), `${path}: ${text}`);
  // A refusal repeats the id from the path.
  return response.ok ? text : '';
}

/** Reads the event stream up to an upload that marks the present. */
async function pastEvents(node: DaemonProcess, caller: TenantCaller): Promise<string> {
  const last = await caller.upload('now', `# ${performance.now()}`);
  const { body } = await node.fetch('/events?after=0', { headers: caller.headers });
  let text = '';
  for await (const chunk of body ?? []) {
    text += Buffer.from(chunk).toString();
    if (text.includes(last)) return text;
  }
  return assert.fail(text);
}
