/** A state with the tenant acme, and shorthands for the commands that domains depend on. */
import type { Command } from '../../../../../protocols/schema/command.ts';
import { parseTarget } from '../../../../../protocols/schema/domain.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { codeOf, earliestState, TASK } from './fixtures.ts';

export function domainState(level = 5) {
  const { stateStore, apply } = earliestState();
  const run = (command: Command) => codeOf(apply(command));
  run({ type: 'feature-level', level, members: [] });
  const addTenant = (name: string) =>
    run({ type: 'tenant-put', tenant: { name, weight: 1, limits: NO_LIMITS, createdAtMs: 1 } });
  addTenant('acme');
  const deployment = {
    handler: { runtime: 'python', file: 'f.py', name: 'handler' },
    dependencies: null,
  } as const;
  return {
    stateStore,
    apply,
    run,
    addTenant,
    /** The id is the function's name and an optional "#SUFFIX". */
    deploy: (id: string, settings: Task['settings'] = {}, more: Partial<Task> = {}) =>
      run({
        type: 'task-create',
        task: {
          ...TASK,
          id: id.replace('#', '-'),
          name: id.replace(/#.*/, ''),
          deployment,
          settings,
          ...more,
        },
      }),
    putRoutes: (name: string, routes = [aRoute('GET /', { functionName: TASK.name })]) =>
      run({ type: 'routes-put', routeSet: aRouteSet({ name, routes }) }),
    grant: (pattern: string, tenant = 'default') =>
      run({ type: 'domain-grant-put', grant: { pattern, tenant, createdAtMs: 1 } }),
    withdraw: (pattern: string, force = false) => run({ type: 'domain-grant-delete', pattern, force }),
    add(name: string, text = TASK.name, tenant = 'default') {
      const target = parseTarget(text);
      if (!target.ok) throw new Error(target.error);
      return run({ type: 'domain-put', domain: { name, tenant, target: target.value, updatedAtMs: 1 } });
    },
    names: () => stateStore.domains.all().map(({ name, detached }) => (detached ? `${name} detached` : name)),
  };
}
