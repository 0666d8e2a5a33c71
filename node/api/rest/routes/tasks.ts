/** Tasks: upload, look up, delete. */

import { fastifyMultipart } from '@fastify/multipart';
import { functionKey } from '../../../base/lib/function-reference.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { lostByDeletion } from '../../../master/functions/lost-volumes.ts';
import { listTasks, viewTask } from '../../service/task-views.ts';
import { authorizerOf } from '../audit.ts';
import { masterErrors } from '../schemas/fields.ts';
import { pageOf } from '../schemas/pages.ts';
import {
  DeletedTask,
  DeleteTaskQuery,
  LimitsBody,
  presentTask,
  presentTaskDetail,
  TaskAnswer,
  TaskDetail,
  TaskIdBody,
  TaskList,
  TaskParams,
  TaskQuery,
  UploadForm,
} from '../schemas/tasks.ts';
import { receiveUpload } from '../upload.ts';
import { OPERATES_TENANT, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const unknownTask = (id: string) =>
  new ApiError('NOT_FOUND', `there is no task "${id}"; GET /tasks lists them`);

export function taskRoutes(app: App, context: RouteContext): void {
  const { master, stateStore, clock, options, functionUrlOf } = context;
  const route = routeGroup(app, 'tasks');

  // A separate Fastify scope, because this route takes a multipart form instead of JSON.
  app.register(async (scope) => {
    scope.removeAllContentTypeParsers();
    await scope.register(fastifyMultipart);
    // Leave other content types unread, so that the handler can explain that it needs a form.
    scope.addContentTypeParser('*', (_request, _payload, done) => done(null));
    const upload = routeGroup(scope, 'tasks');
    upload('POST', '/controller/task/new', {
      operationId: 'createTask',
      summary: 'Upload a task',
      description: 'Streams a task file to the cluster. Responds once a quorum has it on disk.',
      config: { scope: 'submit' },
      // The schema is only for the OpenAPI document. The form is validated while it streams.
      options: { validatorCompiler: () => () => true },
      consumes: ['multipart/form-data'],
      body: UploadForm,
      response: { 200: TaskIdBody, ...masterErrors(404, 409, 507) },
      handler: async (request) => {
        const warnings: string[] = [];
        const task = await receiveUpload(request, master, options.maxUploadBytes, {
          onWarning: (each) => void warnings.push(each),
          authorize: authorizerOf(request, 'upload', context),
        });
        return { task_id: task.id, ...(warnings.length > 0 && { warnings }) };
      },
    });
  });

  route('GET', '/tasks', {
    operationId: 'listTasks',
    summary: 'List tasks',
    config: { scope: 'read' },
    querystring: TaskQuery,
    response: { 200: TaskList, ...masterErrors() },
    handler: async (request) => {
      const seen = visibleTo(request, listTasks(stateStore), (task) => task);
      const newestFirst = seen.sort((a, b) => b.createdAtMs - a.createdAtMs);
      const query = { limit: Number.POSITIVE_INFINITY, ...request.query };
      const { items, ...page } = pageOf(newestFirst, query, (task) => task);
      return { tasks: items.map(presentTask), ...page };
    },
  });

  route('GET', '/tasks/:task_id', {
    operationId: 'getTask',
    summary: 'Show a task and its profiles',
    config: { scope: 'read' },
    params: TaskParams,
    response: { 200: TaskDetail, ...masterErrors(404) },
    handler: async (request) => {
      const id = request.params.task_id;
      const task = stateStore.task(id);
      if (task === undefined || task.staged || !sees(tenantAccessOf(request), task)) throw unknownTask(id);
      return presentTaskDetail(viewTask(stateStore, task, clock.nowMs()), functionUrlOf);
    },
  });

  route('PUT', '/tasks/:task_id/limits', {
    operationId: 'limitTask',
    summary: "Set a function's concurrency limit",
    description:
      'The limit is cluster-wide and covers all versions, including future ones. Excess runs wait without blocking other functions. Runs in progress are not affected.',
    config: { ...OPERATES_TENANT, subject: ({ params }) => params.task_id },
    params: TaskParams,
    body: LimitsBody,
    response: { 200: TaskAnswer, ...masterErrors(404, 409) },
    handler: async (request) => {
      const id = request.params.task_id;
      const find = () =>
        listTasks(stateStore).find((task) => task.id === id && sees(tenantAccessOf(request), task));
      if (find() === undefined) throw unknownTask(id);
      unwrap(await master.run(({ tasks }) => tasks.limit(id, request.body.max_running)));
      const task = find();
      if (task === undefined) throw unknownTask(id);
      return presentTask(task);
    },
  });

  route('DELETE', '/tasks/:task_id', {
    operationId: 'deleteTask',
    summary: 'Delete a task, which is one version of a function',
    description:
      'Deletes the task with its profiles and recorded run times. Its file is removed from all nodes within two hours. Finished runs remain. A version that an alias points to is refused with 409. The function name then resolves to the newest remaining version.',
    config: { ...OPERATES_TENANT, subject: ({ params }) => params.task_id },
    params: TaskParams,
    querystring: DeleteTaskQuery,
    response: { 200: DeletedTask, ...masterErrors(404, 409) },
    handler: async (request) => {
      const { params, query } = request;
      const known = listTasks(stateStore).find(({ id }) => id === params.task_id);
      if (known && !sees(tenantAccessOf(request), known)) throw unknownTask(params.task_id);
      const versions = listTasks(stateStore).filter(
        (each) => known && functionKey(each) === functionKey(known),
      );
      const warnings = lostByDeletion(params.task_id, versions);
      const { task, cancelledRuns } = unwrap(
        await master.runAndPropagate(
          (role) => role.deleteTask(params.task_id, query.force ?? false),
          (deleted) => deleted.task.deployment !== undefined,
        ),
      );
      const newest = listTasks(stateStore).findLast((each) => functionKey(each) === functionKey(task));
      return {
        task_id: task.id,
        name: task.name,
        version: known ? presentTask(known).version : null,
        newest_version: newest?.version ?? null,
        cancelled_runs: [...cancelledRuns],
        ...(warnings.length > 0 && { warnings }),
      };
    },
  });
}
