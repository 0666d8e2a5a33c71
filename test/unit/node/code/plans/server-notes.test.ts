import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Project } from '../../../../../node/code/plans/project.ts';
import { serverNotes } from '../../../../../node/code/plans/server-notes.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const notesOf = async (files: Record<string, string>, settings = {}) =>
  (await serverNotes(new Project(memoryFiles(files)), { serve: 'S', ...settings })).join('\n');

test("Alembic's and Prisma's migrations are named, unless a command has some", async () => {
  const alembic = { 'api/alembic.ini': '' };
  assert.match(await notesOf(alembic), /of api\/alembic\.ini: .*--release/);
  assert.match(await notesOf({ 'prisma/migrations/1/a.sql': '' }), /of prisma\/migrations: /);
  assert.equal(await notesOf({ 'prisma/schema.prisma': '' }), '');
  for (const settings of [{ release: 'R' }, { serve: 'flask db upgrade && S' }, { serve: 'bash boot.sh' }])
    assert.equal(await notesOf(alembic, settings), '');
});

test("Django's debug mode is named at a public URL, if the settings in use certainly have it", async () => {
  const of = (settings: string, config: object = { url: 'public' }) =>
    notesOf(
      {
        'src/manage.py': "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
        'src/shop/settings.py': settings,
        'src/shop/live.py': 'DEBUG = False',
      },
      config,
    );
  assert.match(await of('A = 1\r\nDEBUG = True\r\n'), /^src\/shop\/settings\.py has DEBUG = True/);
  assert.match(await of('DEBUG=True  # for now'), /debug pages/);
  for (const settings of ['DEBUG = False', '# DEBUG = True', 'DEBUG = True\nif LIVE:\n  DEBUG = False'])
    assert.equal(await of(settings), '', settings);
  assert.equal(await of('DEBUG = True', { url: 'token' }), '');
  const environment = { DJANGO_SETTINGS_MODULE: 'shop.live' };
  assert.equal(await of('DEBUG = True', { url: 'public', environment }), '');
});
