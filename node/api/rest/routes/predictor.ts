/** The predictor: generosity, versions of the model, training, explanations. */
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { ExplainRequest } from '../../../master/requests.ts';
import { explainWays } from '../../service/explain.ts';
import { masterErrors } from '../schemas/fields.ts';
import {
  drawExplanation,
  ExplainQuery,
  ExplanationAnswer,
  Generosity,
  Model,
  presentExplanation,
  presentModel,
  SelectBody,
  Selected,
  TrainingBegun,
} from '../schemas/predictor.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

export function predictorRoutes(app: App, context: RouteContext): void {
  const { master, stateStore, cluster, modelHost, statusCache } = context;
  const route = routeGroup(app, 'predictor');
  const generosity = (): number => master.current?.generosity() ?? 0;

  route('GET', '/scheduler/generosity', {
    operationId: 'getGenerosity',
    summary: 'Show the generosity',
    config: { scope: 'read' },
    response: { 200: Generosity, ...masterErrors() },
    handler: async () => ({ generosity: generosity() }),
  });

  route('GET', '/predictor/model', {
    operationId: 'getModel',
    summary: 'Show the predictor in use',
    description:
      "Returns the model's version and scores, the selectable versions, and the version loaded on each node.",
    config: { scope: 'read' },
    response: { 200: Model, ...masterErrors() },
    handler: async () =>
      presentModel({
        info: modelHost.info(),
        generosity: generosity(),
        models: stateStore.models,
        members: cluster.view().members,
        training: master.current?.trainer.view() ?? { running: null, last: null },
      }),
  });

  route('POST', '/predictor/model/select', {
    operationId: 'selectModel',
    summary: 'Select a model version',
    config: { scope: 'operate', subject: ({ body }) => `version ${body.version}` },
    body: SelectBody,
    response: { 200: Selected, ...masterErrors(404) },
    handler: async ({ body: { version } }) => {
      unwrap(await master.run((role) => role.selectModel(version)));
      return { message: `version ${version} is now current; the nodes are loading it`, current: version };
    },
  });

  route('POST', '/predictor/model/train', {
    operationId: 'trainModel',
    summary: "Train the model on the cluster's measurements",
    description:
      'Responds when training starts. The new model replaces the current version only if it scores better on held-out tasks.',
    config: { scope: 'operate', subject: () => 'the model' },
    response: { 202: TrainingBegun, ...masterErrors(409) },
    handler: async (_request, reply) => {
      const { tasks, points } = unwrap(await master.run(async ({ trainer }) => trainer.train()));
      const message = `training started on ${points} points of ${tasks} tasks; see GET /predictor/model for the result`;
      return reply.code(202).send({ message, tasks, points });
    },
  });

  route('GET', '/predictor/explain', {
    operationId: 'explainPrediction',
    summary: 'Explain how many ways a run would get',
    description:
      'Returns the measured points, the predicted curve with its uncertainty band, whether it was observed or benchmarked, the chosen ways, and a recommendation. format=svg returns a chart (image/svg+xml).',
    config: { scope: 'read' },
    querystring: ExplainQuery,
    response: { 200: ExplanationAnswer, ...masterErrors(404) },
    handler: async (request, reply) => {
      const { query } = request;
      const { own, within } = tenantAccessOf(request);
      const asked = {
        task: whichTask(query, own),
        within,
        inputSize: query.input_size ?? null,
        maxSlowdown: query.max_slowdown ?? null,
      };
      const explained = unwrap(
        await master.run(async (role) => explainWays(asked, { master: role, stateStore, statusCache })),
      );
      if (query.format !== 'svg') return presentExplanation(explained);
      // An SVG that is opened directly is an active document, so forbid scripts and external resources.
      reply.headers({
        'content-security-policy': "default-src 'none'; style-src 'unsafe-inline'",
        'x-content-type-options': 'nosniff',
      });
      reply.type('image/svg+xml; charset=utf-8').serializer((picture: string) => picture);
      return reply.send(drawExplanation(explained));
    },
  });
}

function whichTask(
  query: { readonly task_id?: string; readonly function?: string },
  tenant: string,
): ExplainRequest['task'] {
  const { task_id: id, function: name } = query;
  if (id !== undefined && name === undefined) return { id };
  if (name !== undefined && id === undefined) return { name, tenant };
  throw new ApiError('BAD_REQUEST', 'give either task_id or function in the query');
}
