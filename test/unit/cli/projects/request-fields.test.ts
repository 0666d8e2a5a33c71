import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventFieldsOf } from '../../../../cli/projects/deploy/plan-view.ts';
import type { PlannedSource } from '../../../../cli/projects/reading/plan.ts';

test("a project's request has its event sources", () => {
  const sources = [{ name: 'jobs', function_name: 'f' } as PlannedSource];
  const fields = eventFieldsOf({ name: 'shop', functions: [], schedules: [], http: null, sources });
  assert.deepEqual(fields.event_sources, sources);
});
