/** Functions, their deployment, and the names and routes that lead to them. */

import { isSuperseded } from '../../../../protocols/schema/lambda.ts';
import { type Answer, fail, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { hasEventSender } from '../../../cluster/state/event-senders.ts';
import { numbered } from '../../../cluster/state/task-versions.ts';
import { viewAlias } from '../../../master/functions/alias-service.ts';
import { beingDeployed, deleteFunction } from '../../../master/functions/delete-function.ts';
import { viewDomain } from '../../../master/functions/domain-targets.ts';
import { resourcesOf } from '../../../master/functions/function-resources.ts';
import { resolveFunction } from '../../../master/names.ts';
import { viewProject } from '../../../master/projects/project-service.ts';
import type { Upload } from '../../../master/requests.ts';
import { taskEvidence, viewDrift } from '../../../master/sizing/way-planner.ts';
import type { FunctionsBackend, TaskView } from '../../rest/backend.ts';
import { propagate } from '../propagation.ts';
import type { BackendDependencies } from './dependencies.ts';
import { type MasterAccess, NO_MASTER } from './master-access.ts';

export function functionsBackend(deps: BackendDependencies, access: MasterAccess): FunctionsBackend {
  function viewTask(stored: Task): TaskView {
    const { stateStore, clock } = deps;
    const task =
      stateStore.versionsOf(stored.name, tenantOf(stored)).find(({ id }) => id === stored.id) ?? stored;
    const { drift } = taskEvidence(stateStore, task, clock.nowMs());
    const lambdaResource = stateStore.lambdaResources.get({
      tenant: tenantOf(task),
      functionName: task.name,
      alias: null,
    });
    return { task, profiles: stateStore.profiles(task.id), drift: viewDrift(drift), lambdaResource };
  }

  return {
    async createTask(upload: Upload): Promise<Answer<Task>> {
      return access.run((master) => master.tasks.create(upload));
    },

    deploy: (...request) =>
      access.runAndPropagate(
        (master) => master.functions.deploy(...request),
        (value) => 'task' in value,
      ),
    deployProject: (...request) =>
      access.runAndPropagate(
        (master) => master.functions.deployProject(...request),
        (value) => 'project' in value,
      ),
    deleteProject: (...request) =>
      access.runAndPropagate((master) => master.functions.deleteProject(...request)),
    projects: () => deps.stateStore.projects.all().map((project) => viewProject(project, deps.stateStore)),
    planDeployment: (request) => access.run((master) => master.functions.service.plan(request)),
    ephemeralFiles: (task) =>
      access.run(async (master) => succeed(await master.functions.service.ephemeralFiles(task))),
    failedDeploys: () => access.run(async (master) => succeed(master.functions.service.failures.list())),
    execCommand: (request) => access.run((master) => master.functions.exec(request)),

    tasks(): readonly Task[] {
      return numbered(deps.stateStore.tasks().filter((task) => !task.staged && !isSuperseded(task)));
    },

    task(id: string): TaskView | null {
      const task = deps.stateStore.task(id);
      return task && !task.staged ? viewTask(task) : null;
    },

    functionNamed(name: QualifiedName): Answer<TaskView> {
      const task = resolveFunction(deps.stateStore, name);
      return task.ok ? succeed(viewTask(task.value)) : task;
    },

    processTypes() {
      const master = deps.master();
      return master === null ? fail(NO_MASTER) : succeed(master.budgets.workers.statuses());
    },

    placementOf: (taskId) => deps.master()?.budgets.placement(taskId) ?? null,

    functionResources(name) {
      const found = resourcesOf(deps.stateStore, name);
      return !found.ok && deps.master()?.functions.service.isDeploying(name) ? beingDeployed(name) : found;
    },
    deleteFunction: (name) =>
      access.runAndPropagate(async (master) => {
        const deleted = await deleteFunction(name, deps.stateStore, master);
        if (deleted.ok) master.functions.service.failures.supersede(name.tenant, name.name);
        return deleted;
      }),

    endedReferences: (caller) => deps.stateStore.endedReferences.of(caller),

    hasEventSender: (name) => hasEventSender(deps.stateStore, name),

    aliases: (of) => {
      const { stateStore } = deps;
      const aliases = of ? stateStore.aliases.ofFunction(of.name, of.tenant) : stateStore.aliases.all();
      return aliases.map((alias) => viewAlias(stateStore, alias));
    },

    changeAliases: (change) => access.runAndPropagate((master) => change(master.aliases)),
    limitTask: (id, maxRunning) => access.run((master) => master.tasks.limit(id, maxRunning)),
    deleteTask: (id, force) =>
      access.runAndPropagate(
        (master) => master.deleteTask(id, force),
        ({ task }) => task.deployment !== undefined,
      ),
    configuredUrl: ({ tenant, name }) => deps.stateStore.lambdaResources.at(tenant, name),

    manageLambda: (work) =>
      access.run(async (master) => {
        const before = deps.stateStore.versions().tasks;
        const outcome = await work(master.lambda);
        if (deps.stateStore.versions().tasks !== before) await propagate(deps);
        return outcome;
      }),

    routeSets: () => deps.stateStore.routeSets.all(),
    routeSet: (name) => deps.stateStore.routeSets.named(name),
    changeRoutes: (change) => access.runAndPropagate((master) => change(master.routes)),
    domains: () => ({
      domains: deps.stateStore.domains.all().map((domain) => viewDomain(deps.stateStore, domain)),
      grants: deps.stateStore.domains.grants(),
    }),
    certificates: () => deps.master()?.certificates.views() ?? [],
    domain(name) {
      const domain = deps.stateStore.domains.named(name);
      return domain && viewDomain(deps.stateStore, domain);
    },
    volumeConditions: () => deps.master()?.volumes.health.conditions() ?? [],
    withVolumes: (use) => access.run(use),
    withBackups: (use) => access.run(use),
    backupHealth() {
      const plan = deps.stateStore.backupPlan;
      const backups = deps.master()?.backups;
      return plan && backups ? { plan, warning: backups.healthWarning } : null;
    },
    changeDomains: (change) => access.runAndPropagate((master) => change(master.domains)),
    registryLogins: () => deps.stateStore.registryLogins.all(),
    changeLogins: (change) => access.run((master) => change(master.logins)),
  };
}
