/** Cancels many runs in one request. */
import Type, { type Static } from 'typebox';
import { RunId } from '../../../../protocols/schema/fields.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { sees, type TenantAccess, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { documented, masterErrors, Refusal } from '../schemas/fields.ts';
import { Result } from '../schemas/run-result.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';
import { missingRun } from './runs.ts';

/** The number of cancellations that share one commit. */
const RUNS_PER_STEP = 500;

const CancelBody = documented('CancelRequest', {
  properties: { run_ids: Type.Array(RunId, { minItems: 1, maxItems: 10_000 }) },
  examples: [{ run_ids: ['run123', 'run124'] }],
});

const Outcome = Type.Union([
  Type.Object({ run_id: Type.String(), state: Result.properties.state }),
  Type.Object({ run_id: Type.String(), ...Refusal.properties }),
]);

const CancelAnswer = documented('CancelAnswer', {
  description: 'In request order: the state of each run, or why it was not cancelled.',
  properties: { runs: Type.Array(Outcome) },
  examples: [{ runs: [{ run_id: 'run123', state: 'cancelled' }] }],
});

export function cancelRoutes(app: App, { master, history, stateStore }: RouteContext): void {
  const route = routeGroup(app, 'runs');

  async function cancel(id: string, reach: TenantAccess): Promise<Static<typeof Outcome>> {
    const run = await history.run(id);
    if (run === undefined || !sees(reach, run.spec))
      return { run_id: id, ...missingRun(stateStore, reach, id).toJSON() };
    const answer = await master.run((role) => role.cancel(id));
    if (answer.ok || answer.error.code === 'NO_MASTER') return { run_id: id, state: unwrap(answer).state };
    return { run_id: id, code: answer.error.code, message: answer.error.message };
  }

  route('POST', '/runs/cancel', {
    operationId: 'cancelRuns',
    summary: 'Cancel many runs',
    description: 'A run that cannot be cancelled does not affect the others. The request is safe to repeat.',
    config: { repeatable: true, scope: 'submit' },
    body: CancelBody,
    response: { 200: CancelAnswer, ...masterErrors() },
    handler: async (request) => {
      const ids = request.body.run_ids;
      const reach = tenantAccessOf(request);
      const runs: Static<typeof Outcome>[] = [];
      for (let at = 0; at < ids.length; at += RUNS_PER_STEP)
        runs.push(...(await Promise.all(ids.slice(at, at + RUNS_PER_STEP).map((id) => cancel(id, reach)))));
      return { runs };
    },
  });
}
