import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from 'commander';
import { registerNode } from '../../../cli/commands/node.ts';
import { expectedAt } from '../../../cli/completion/expected.ts';
import { FUNCTION_OPTION_GROUPS } from '../../../cli/function-settings.ts';
import { manualPages } from '../../../cli/manual.ts';
import { makeProgram, refuseLikelySlips } from '../../../cli/program.ts';
import { runCommand } from './run-command.ts';

const program = await makeProgram({});
const treeOf = (command: Command): readonly Command[] => [command, ...command.commands.flatMap(treeOf)];
const commandNamed = (name: string) => program.commands.find((each) => each.name() === name) ?? assert.fail();

/** Runs a command line that must end with a help text, and returns that text. */
async function helpOf(line: string): Promise<string> {
  const words = line.split(' ');
  const pieces: string[] = [];
  const loaded = await makeProgram({}, ...words);
  for (const command of treeOf(loaded))
    command.configureOutput({ writeOut: (text) => void pieces.push(text) });
  await assert.rejects(loaded.parseAsync(words, { from: 'user' }), { exitCode: 0 });
  return pieces.join('');
}

const listed = (help: string): readonly string[] =>
  program.commands
    .map((each) => each.name())
    .filter((name) => new RegExp(`^  ${name}( [<[]|  )`, 'm').test(help));

test('the first help lists eight commands on two screens, and --all lists every command', async () => {
  for (const line of ['--help', '-h', 'help']) {
    const lines = (await helpOf(line)).split('\n');
    assert.equal(listed(lines.join('\n')).length, 8);
    assert.ok(lines.length <= 48 && lines.every(({ length }) => length <= 80));
  }
  for (const line of ['help --all', '--help --all'])
    assert.equal(listed(await helpOf(line)).length, program.commands.length);
  assert.match(await helpOf('help tenants'), /^Usage: fsched tenants/);
});

test('delete and remove work wherever one of them does', async () => {
  const deleting = treeOf(program).filter((each) => ['delete', 'remove'].includes(each.name()));
  assert.ok(deleting.length >= 14);
  for (const command of deleting) {
    const parent = command.parent?.name() ?? '';
    assert.equal(await helpOf(`${parent} remove --help`), await helpOf(`${parent} delete --help`), parent);
    assert.deepEqual(
      expectedAt(program, [parent, 'remove', '']),
      expectedAt(program, [parent, 'delete', '']),
    );
  }
});

test('long helps open with examples and common options, and every option has a heading', () => {
  const pages = manualPages(program, { version: '1', date: '2026-01-31' });
  for (const name of ['deploy', 'update', 'start']) {
    const headings = commandNamed(name)
      .helpInformation()
      .match(/^[A-Z][\w ]*:$/gm);
    assert.deepEqual(headings?.slice(0, 2), ['Examples:', 'Common options:']);
    assert.deepEqual(
      commandNamed(name).options.filter((each) => each.helpGroupHeading === 'Options:'),
      [],
    );
    assert.match(pages.get(`fsched-${name}.1`) ?? '', /Examples:/);
  }
  const headings = commandNamed('deploy').options.map(({ helpGroupHeading }) => helpGroupHeading);
  assert.deepEqual(
    [...new Set(headings)],
    Object.keys(FUNCTION_OPTION_GROUPS).map((each) => `${each}:`),
  );
  const flags = ['deploy', 'update'].flatMap((name) => commandNamed(name).options.map(({ long }) => long));
  const grouped = Object.values(FUNCTION_OPTION_GROUPS).join(' ').split(/\s+/);
  assert.deepEqual(grouped.toSorted(), [...new Set(flags)].sort());
});

test('a subcommand gets the flags that its parent has parsed', async (t) => {
  const members = [
    { id: 'a1', name: 'alpha' },
    { id: 'b1', name: 'beta' },
  ];
  for (const line of ['node --json show beta', 'node show beta --json']) {
    const { stdout } = await runCommand(t, registerNode, line, { 'GET /cluster': [200, { members }] });
    assert.deepEqual(JSON.parse(stdout), members[1]);
  }
});

test('a verb without its noun, and a mistyped subcommand, get the commands that exist', async (t) => {
  t.mock.method(process.stderr, 'write', () => true);
  const check = (line: string) => () => refuseLikelySlips(program, line.split(' '));
  assert.throws(check('remove shop'), /"fsched function remove"/);
  assert.throws(check('function rm shop'), /'rm'; "fsched function" has list, show, delete/);
  for (const line of ['schedule rm', 'array rm', 'task help rm']) assert.throws(check(line), /'rm'; .* list/);
  for (const line of ['function', 'function --json', 'function remove shop', 'task help', 'invoke list'])
    assert.doesNotThrow(check(line));
});

test('help follows subcommands, and names an unknown command', async (t) => {
  t.mock.method(process.stderr, 'write', () => true);
  assert.equal(await helpOf('help function remove'), await helpOf('function delete --help'));
  assert.equal(await helpOf('help task --all'), await helpOf('task --help'));
  assert.equal(await helpOf('help invoke hello'), await helpOf('invoke --help'));
  for (const words of [
    ['help', 'nosuch'],
    ['help', 'function', 'nosuch'],
  ]) {
    const parsed = (await makeProgram({}, ...words)).parseAsync(words, { from: 'user' });
    await assert.rejects(parsed, /unknown command 'nosuch'/);
  }
});

test('commands call an unknown node a node', async (t) => {
  const removed = runCommand(t, registerNode, 'node remove nosuch', {
    'GET /cluster/worker/list': [200, {}],
  });
  await assert.rejects(removed, /there is no node "nosuch"/);
});
