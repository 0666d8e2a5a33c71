/** The background workers of functions, by process type. */
import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { WORKER_STATES, type WorkerStatus } from '../../../master/budgets/workers/status.ts';
import { documented, integer, named, text } from './fields.ts';
import { FunctionQuery } from './functions.ts';

export const ProcessTypeQuery = Type.Object({ function_name: FunctionQuery.properties.name });

const ProcessTypeStatus = named('ProcessTypeStatus', {
  tenant: Type.String(),
  function_name: Type.String(),
  task_id: text("The id of the function's newest version."),
  type: Type.String(),
  state: Type.Enum([...WORKER_STATES], {
    description:
      'ready: all workers are up to date and stay up. starting: some are being started, replaced or moved. blocked: a limit or a lack of nodes keeps some from starting. failing: one keeps exiting, and no other node is left to try.',
  }),
  wanted: integer('The scale.'),
  running: integer('The workers of any version that are up and in no crash loop.'),
  outdated: integer('The workers that a deploy has yet to replace.'),
  failing: integer('The workers that keep exiting or cannot start.'),
  reason: nullable(text('Why workers fail or are blocked.')),
});

const shop = { tenant: 'default', function_name: 'shop', task_id: 'task123', type: 'worker' };

export const ProcessTypeList = documented('ProcessTypeList', {
  description: 'The process types with a scale above 0.',
  properties: { process_types: Type.Array(ProcessTypeStatus) },
  examples: [
    {
      process_types: [
        { ...shop, state: 'ready', wanted: 2, running: 2, outdated: 0, failing: 0, reason: null },
      ],
    },
  ],
});

export const presentProcessType = ({
  key: _,
  task,
  ...status
}: WorkerStatus): Static<typeof ProcessTypeStatus> => ({
  tenant: tenantOf(task),
  function_name: task.name,
  task_id: task.id,
  ...status,
});
