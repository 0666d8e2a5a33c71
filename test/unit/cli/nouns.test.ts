import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withCommandName } from '../../../cli/nouns.ts';
import { makeProgram } from '../../../cli/program.ts';

const { commands } = await makeProgram({});
const names = commands.map((command) => command.name());

test('only the word that names the command is replaced', () => {
  assert.deepEqual(withCommandName(['functions', 'show', 'nodes']), ['function', 'show', 'nodes']);
  assert.deepEqual(withCommandName(['help', 'domain', 'add']), ['help', 'domains', 'add']);
  for (const words of [[], ['constructor'], ['invoke', 'tokens'], ...names.map((name) => [name])])
    assert.deepEqual(withCommandName(words), words);
});

test('each command that lists objects works in the singular and the plural', () => {
  const otherForms: Readonly<Record<string, string>> = { alias: 'aliases', registry: 'registries' };
  const listing = commands.filter((command) => command.commands.some((each) => each.name() === 'list'));
  assert.ok(listing.length >= 15);
  for (const name of listing.map((command) => command.name())) {
    const other = otherForms[name] ?? (name.endsWith('s') ? name.slice(0, -1) : `${name}s`);
    if (!names.includes(other)) assert.deepEqual(withCommandName([other]), [name]);
  }
});
