/** Functions as a whole, as opposed to their versions. */
import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { documented, integer, named, text, textList } from './fields.ts';
import { PageQuery, pageProperties } from './pages.ts';
import { FunctionParams } from './tasks.ts';

export const WholeFunctionParams = Type.Object({
  name: { ...FunctionParams.properties.name, description: 'The name, without a version or an alias.' },
});

export const FunctionQuery = Type.Object({
  ...PageQuery,
  name: Type.Optional({
    ...FunctionParams.properties.name,
    description: "Only this function of the caller's tenant.",
  }),
});

const FunctionSummary = named('FunctionSummary', {
  tenant: Type.String(),
  name: Type.String(),
  version: integer('The newest version.'),
  task_id: text('The id of the newest version.'),
  kind: Type.Enum(['handler', 'server', 'workers', 'program']),
  health: Type.Enum(['healthy', 'idle', 'degraded', 'failing']),
  problems: textList('Why the function is degraded or failing.'),
  problem_codes: Type.Optional(textList('The code of each of `problems`, as far as it has one.')),
  volume_warnings: Type.Optional(
    Type.Array(
      Type.Object({
        message: text('The volume, the problem and the remedy.'),
        unavailable: Type.Boolean({ description: 'Whether the function cannot run.' }),
      }),
      { description: 'The problems that concern its volumes. Absent without volumes.' },
    ),
  ),
  url: nullable(text('The function URL, or else the URL of a route set that calls the function.')),
  placement: Type.Optional(
    text('Why the newest version runs on its node. Present with `name`, while it has an instance.'),
  ),
  calls: integer('Direct calls of all versions in the last 15 minutes.'),
  errors: integer('The calls that failed or returned a 5xx status.'),
});
export type FunctionSummaryJson = Static<typeof FunctionSummary>;

const hello = { tenant: 'default', name: 'hello' };
const state = { kind: 'handler', health: 'healthy', problems: [], url: null, calls: 63, errors: 0 };

export const FunctionList = documented('FunctionList', {
  description: 'The most recently deployed function comes first.',
  properties: {
    functions: Type.Array(FunctionSummary),
    ...pageProperties,
    unreachable: textList('The nodes whose calls are missing, because they did not respond.'),
  },
  examples: [
    {
      functions: [{ ...hello, version: 2, task_id: 'task123', ...state }],
      total: 1,
      next: null,
      unreachable: [],
    },
  ],
});

export const FunctionResources = documented('FunctionResources', {
  description: 'What belongs to a function, and is deleted with it.',
  properties: {
    tenant: Type.String(),
    name: Type.String(),
    versions: Type.Array(Type.Integer()),
    aliases: Type.Array(Type.String()),
    workers: integer('The number of workers that `scale` asks for.'),
    unfinished_runs: integer('Queued and running runs.'),
    schedules: Type.Array(Type.String()),
    triggers: textList('RabbitMQ triggers and event sources.'),
    domains: Type.Array(Type.String()),
    named_by: Type.Object(
      {
        route_sets: textList('Route sets that use the function in a route or as an authorizer.'),
        functions: textList('Functions that have it as a destination.'),
        projects: textList('Projects that deployed it.'),
      },
      { description: 'These objects are not deleted with the function.' },
    ),
  },
  examples: [
    {
      ...hello,
      versions: [1, 2],
      aliases: ['live'],
      workers: 0,
      unfinished_runs: 0,
      schedules: ['nightly'],
      triggers: [],
      domains: [],
      named_by: { route_sets: [], functions: [], projects: [] },
    },
  ],
});
