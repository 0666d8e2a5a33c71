/** Tasks: upload, look up, delete. */
import { fastifyMultipart } from '@fastify/multipart';
import type { Static } from 'typebox';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { qualify, sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { masterErrors } from '../schemas/fields.ts';
import { pageOf } from '../schemas/pages.ts';
import {
  DeletedTask,
  DeleteTaskQuery,
  FunctionParams,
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
import type { App, RouteContext } from './context.ts';

const unknownTask = (id: string) =>
  new ApiError('NOT_FOUND', `there is no task "${id}"; GET /tasks lists them`);

export function taskRoutes(app: App, { backend, options, functionUrlOf }: RouteContext): void {
  // A separate Fastify scope, because this route takes a multipart form instead of JSON.
  app.register(async (scope) => {
    scope.removeAllContentTypeParsers();
    await scope.register(fastifyMultipart);
    // Leave other content types unread, so that the handler can explain that it needs a form.
    scope.addContentTypeParser('*', (_request, _payload, done) => done(null));
    scope.route({
      method: 'POST',
      url: '/controller/task/new',
      config: { scope: 'submit' },
      schema: {
        operationId: 'createTask',
        tags: ['tasks'],
        summary: 'Upload a task',
        description: 'Streams a task file to the cluster. Responds once a quorum has it on disk.',
        consumes: ['multipart/form-data'],
        body: UploadForm,
        response: { 200: TaskIdBody, ...masterErrors(404, 409, 507) },
      },
      // The schema is only for the OpenAPI document. The form is validated while it streams.
      validatorCompiler: () => () => true,
      handler: async (request) => {
        const warnings: string[] = [];
        const task = await receiveUpload(request, backend, options.maxUploadBytes, (each) =>
          warnings.push(each),
        );
        return { task_id: task.id, ...(warnings.length > 0 && { warnings }) };
      },
    });
  });

  app.route({
    method: 'GET',
    url: '/tasks',
    config: { scope: 'read' },
    schema: {
      operationId: 'listTasks',
      tags: ['tasks'],
      summary: 'List tasks',
      querystring: TaskQuery,
      response: { 200: TaskList, ...masterErrors() },
    },
    handler: async (request) => {
      const reach = tenantAccessOf(request);
      const seen = backend.tasks().filter((task) => sees(reach, task));
      const newestFirst = seen.sort((a, b) => b.createdAtMs - a.createdAtMs);
      const query = { limit: Number.POSITIVE_INFINITY, ...request.query };
      const { items, ...page } = pageOf(newestFirst, query, (task) => task);
      return { tasks: items.map(presentTask), ...page };
    },
  });

  app.route({
    method: 'GET',
    url: '/tasks/:task_id',
    config: { scope: 'read' },
    schema: {
      operationId: 'getTask',
      tags: ['tasks'],
      summary: 'Show a task and its profiles',
      params: TaskParams,
      response: { 200: TaskDetail, ...masterErrors(404) },
    },
    handler: async (request) => {
      const id = request.params.task_id;
      const found = backend.task(id);
      if (found === null || !sees(tenantAccessOf(request), found.task)) throw unknownTask(id);
      return presentTaskDetail(found, functionUrlOf);
    },
  });

  app.route({
    method: 'GET',
    url: '/functions/:name',
    config: { scope: 'read' },
    schema: {
      operationId: 'getFunction',
      tags: ['tasks'],
      summary: 'Look up a function by name',
      description:
        'Returns the task that /submit would run. The name is resolved in one tenant: that of the Fsched-Tenant header, else that of the token, else `default`.',
      params: FunctionParams,
      response: { 200: TaskDetail, ...masterErrors(404) },
    },
    handler: async (request) =>
      presentTaskDetail(unwrap(backend.functionNamed(qualify(request, request.params.name))), functionUrlOf),
  });

  app.route({
    method: 'PUT',
    url: '/tasks/:task_id/limits',
    config: {
      scope: 'operate',
      isTenantScoped: true,
      subject: ({ params }) => (params as Static<typeof TaskParams>).task_id,
    },
    schema: {
      operationId: 'limitTask',
      tags: ['tasks'],
      summary: "Set a function's concurrency limit",
      description:
        'The limit is cluster-wide and covers all versions, including future ones. Excess runs wait without blocking other functions. Runs in progress are not affected.',
      params: TaskParams,
      body: LimitsBody,
      response: { 200: TaskAnswer, ...masterErrors(404, 409) },
    },
    handler: async (request) => {
      const id = request.params.task_id;
      const find = () =>
        backend.tasks().find((task) => task.id === id && sees(tenantAccessOf(request), task));
      if (find() === undefined) throw unknownTask(id);
      unwrap(await backend.limitTask(id, request.body.max_running));
      const task = find();
      if (task === undefined) throw unknownTask(id);
      return presentTask(task);
    },
  });

  app.route({
    method: 'DELETE',
    url: '/tasks/:task_id',
    config: {
      scope: 'operate',
      isTenantScoped: true,
      subject: ({ params }) => (params as Static<typeof TaskParams>).task_id,
    },
    schema: {
      operationId: 'deleteTask',
      tags: ['tasks'],
      summary: 'Delete a task',
      description:
        'Deletes the task with its profiles and recorded run times. Its file is removed from all nodes within two hours. Finished runs remain. A version that an alias points to is refused with 409. The function name then resolves to the newest remaining version.',
      params: TaskParams,
      querystring: DeleteTaskQuery,
      response: { 200: DeletedTask, ...masterErrors(404, 409) },
    },
    handler: async (request) => {
      const { params, query } = request;
      const known = backend.tasks().find(({ id }) => id === params.task_id);
      if (known && !sees(tenantAccessOf(request), known)) throw unknownTask(params.task_id);
      const { task, cancelledRuns } = unwrap(await backend.deleteTask(params.task_id, query.force ?? false));
      return { task_id: task.id, name: task.name, cancelled_runs: [...cancelledRuns] };
    },
  });
}
