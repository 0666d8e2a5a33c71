import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingUrlAlias } from '../../../../../node/master/functions/url-alias.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';

test('only a URL that calls a missing alias gets a warning, with the command that creates the alias', () => {
  const warn = (urlAlias?: string, version?: number) =>
    missingUrlAlias(
      { name: 'shop', version: 7, ...(urlAlias && { settings: { urlAlias } }) } as Task,
      (name) => name === 'live',
      version,
    );
  assert.deepEqual([warn(), warn('live')], [[], []]);
  assert.match(warn('next').join(), /"fsched alias set shop@next 7"/);
  assert.match(warn('next', 3).join(), /"fsched alias set shop@next 3"/);
});
