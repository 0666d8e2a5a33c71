/** The exact wording of all help. After a change, regenerate help.txt with FSCHED_REWRITE=1 and review the diff. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Command } from 'commander';
import displayWidth from 'string-width';
import { makeProgram } from '../../../cli/program.ts';
import { describeMode } from '../../../node/api/ui/shared/mode-text.ts';

const SNAPSHOT = join(import.meta.dirname, '../../system/long/cli/help.txt');

function helpOf(command: Command): string {
  const pieces: string[] = [];
  command.configureOutput({ writeOut: (text) => void pieces.push(text) }).outputHelp();
  return [pieces.join(''), ...command.commands.map(helpOf)].join('\n');
}

const program = await makeProgram({});
const help = helpOf(program);

test('the help matches its snapshot', () => {
  if (process.env.FSCHED_REWRITE === '1') writeFileSync(SNAPSHOT, help);
  assert.equal(help, readFileSync(SNAPSHOT, 'utf8'));
});

test('the help of every command fits 80 columns', () => {
  assert.deepEqual(
    help.split('\n').filter((line) => displayWidth(line) > 80),
    [],
  );
});

test('every command is listed in a named group', () => {
  assert.doesNotMatch(program.helpInformation(), /^Commands:/m);
});

test('every command has the same help when it is loaded alone', async () => {
  for (const command of program.commands) {
    const alone = await makeProgram({}, command.name());
    assert.deepEqual(alone.commands.map(helpOf), [helpOf(command)]);
  }
});

test('the CLI explains known run modes, and shows unknown modes unchanged', () => {
  for (const mode of ['INOP', 'BENCHMARKED', 'ASSISTED'])
    assert.match(describeMode(mode), new RegExp(`^${mode} \\(.+\\)$`));
  assert.equal(describeMode('FUTURE'), 'FUTURE');
});
