import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lostByDeletion, lostVolumes } from '../../../../../node/master/functions/lost-volumes.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting } from '../../../../support/builders/volumes.ts';

const kindsOf = (warnings: readonly string[]) =>
  warnings.map((each) => /replaces the volume|moves|detached|variable/.exec(each)?.[0]);
const lost = (before: string[], after: string[]) =>
  lostVolumes(mounting({}, before), mounting({}, after), []);

test('each volume that leaves its path is named, with the flag that keeps it', () => {
  assert.deepEqual(lost(['a:db'], ['b:/more', 'a:/var/task/db:5G']), []);
  assert.deepEqual(kindsOf(lost(['a:db'], ['b:db'])), ['replaces the volume']);
  assert.deepEqual(kindsOf(lost(['a:db'], ['a:/db'])), ['moves']);
  assert.deepEqual(kindsOf(lost(['a:db', 'b:/b'], [])), ['detached', 'detached']);
  assert.deepEqual(kindsOf(lost(['a:/a', 'b:/b'], ['a:/b', 'b:/a'])), [
    'replaces the volume',
    'replaces the volume',
  ]);
  assert.match(lost(['a:db:5G'], ['b:/more']).join(), /add --volume a:db:5G /);
  assert.deepEqual(lostVolumes(undefined, mounting(), []), []);
});

test('a variable is named if it led into a volume, and no longer does', () => {
  const version = (value?: string): Task =>
    mounting({ environment: value === undefined ? [] : [{ name: 'DB', value }] }, ['a:/data', 'b:db']);
  for (const value of [
    '/data',
    '/data/a.db',
    'db/a.db',
    'sqlite:////data/a.db',
    'sqlite:///db/a.db',
    'file:./db/a?x=1',
  ]) {
    assert.deepEqual(kindsOf(lostVolumes(version(value), version(), [])), ['variable'], value);
    assert.deepEqual(kindsOf(lostVolumes(version(value), version('/tmp/a.db'), [])), ['variable'], value);
    assert.deepEqual(lostVolumes(version(value), version(value), []), [], value);
  }
  for (const value of ['/database', 'debug', '', 'postgres://db/shop', 'https://example.com/data/'])
    assert.deepEqual(lostVolumes(version(value), version(), []), [], value);
  assert.deepEqual(lostVolumes(version('/data/a'), version('/data/b'), []), []);
  assert.deepEqual(lostVolumes(version('/data/a'), version(), [secretVariable('DB', 'x')]), []);
});

test('only the deletion of the newest version can lose a volume', () => {
  const versions = [handlerTask('f'), mounting({ id: 'v2' })];
  assert.deepEqual(kindsOf(lostByDeletion('v2', versions)), ['detached']);
  assert.deepEqual(lostByDeletion('f', versions), []);
  assert.deepEqual(lostByDeletion('v2', versions.slice(1)), []);
});
