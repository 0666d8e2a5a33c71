/** Checks that the cluster has exactly the functions, aliases, schedules and triggers that the requests have left. */
import { HOG } from './draw.ts';
import { expect } from './expect.ts';
import type { Register } from './ledger/register.ts';
import { rowsOf, tenantOfRow } from './rows.ts';
import type { Session } from './session.ts';

const LEFT = 'the cluster has what the requests have left';

export function checkInventory({ ledger, state: { rows } }: Session): void {
  const { versions, bindings } = ledger;
  const now = { from: ledger.now(), until: Infinity };
  const stored = new Set([
    ...rowsOf(rows, 'task').flatMap((row) =>
      row.task.staged ? [] : `function ${tenantOfRow(row)}/${row.task.name}`,
    ),
    ...rowsOf(rows, 'alias').map(({ alias }) => `alias ${alias.tenant}/${alias.functionName}@${alias.name}`),
    ...rowsOf(rows, 'schedule').map((row) => `schedule ${tenantOfRow(row)}/${row.state.schedule.name}`),
    ...rowsOf(rows, 'trigger').map((row) => `trigger ${tenantOfRow(row)}/${row.trigger.settings.name}`),
    ...rowsOf(rows, 'event-source').map((row) => `trigger ${tenantOfRow(row)}/${row.source.settings.name}`),
    ...rowsOf(rows, 'route-set').map(({ routeSet }) => `routes ${routeSet.tenant}/${routeSet.name}`),
  ]);
  const expected = new Map<string, Pick<Register<unknown>, 'during'>>([
    ...[...versions.newest].map(([key, register]) => [`function ${key}`, register] as const),
    ...[...versions.aliases].map(([key, register]) => [`alias ${key}`, register] as const),
    // The withdrawal of a grant takes domains with it, which the ledger does not follow.
    ...[...bindings.slots].flatMap(([key, { binding }]) =>
      key.startsWith('domain') ? [] : [[key, binding] as const],
    ),
  ]);
  for (const key of new Set([...stored, ...expected.keys()])) {
    const possible = expected.get(key)?.during(now) ?? [null];
    expect(
      key.includes(` ${HOG}/`) || possible.some((each) => (each !== null) === stored.has(key)),
      LEFT,
      `the ${key} ${stored.has(key) ? 'remains' : 'is missing'}`,
    );
  }
  const numbers = new Map(versions.all.map(({ id, number }) => [id, number]));
  for (const { alias } of rowsOf(rows, 'alias')) {
    const key = `${alias.tenant}/${alias.functionName}@${alias.name}`;
    const main = alias.taskId === null ? 'latest' : numbers.get(alias.taskId);
    const canary = alias.canary ? numbers.get(alias.canary.taskId) : main;
    // No response has named this version.
    if (!main || !canary) continue;
    const possible =
      versions.aliases
        .get(key)
        ?.during(now)
        .filter((each) => each !== null) ?? [];
    expect(
      possible.some(([first, second = first]) => first === 'any' || (first === main && second === canary)),
      LEFT,
      `the alias ${key} points to ${main} and ${canary}, and not to ${JSON.stringify(possible)}`,
    );
  }
}
