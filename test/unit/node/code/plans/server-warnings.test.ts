import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Project } from '../../../../../node/code/plans/project.ts';
import { serverWarnings } from '../../../../../node/code/plans/server-warnings.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const notesOf = async (files: Record<string, string>, settings = {}) =>
  (await serverWarnings(new Project(memoryFiles(files)), { serve: 'S', ...settings })).join('\n');

test("Alembic's and Prisma's migrations are named, unless a command has some", async () => {
  const alembic = { 'api/alembic.ini': '' };
  assert.match(await notesOf(alembic), /of api\/alembic\.ini: .*--release/);
  assert.match(await notesOf({ 'prisma/migrations/1/a.sql': '' }), /of prisma\/migrations: /);
  assert.equal(await notesOf({ 'prisma/schema.prisma': '' }), '');
  for (const settings of [{ release: 'R' }, { serve: 'flask db upgrade && S' }, { serve: 'bash boot.sh' }])
    assert.equal(await notesOf(alembic, settings), '');
});
