import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { expectedAt } from '../../../../cli/completion/expected.ts';
import { joinPieces, type Shell } from '../../../../cli/completion/scripts.ts';
import { makeProgram } from '../../../../cli/program.ts';
import { sharedDirectory } from '../../../support/builders/directories.ts';
import { BUNDLE } from '../../../support/daemon-process.ts';
import { FakeNode } from '../../../support/fake-node.ts';
import { task } from './fixtures.ts';

describe('completion candidates', async () => {
  const program = await makeProgram({});
  const at = (line: string) => {
    const { words, value, prefix } = expectedAt(program, line.split(' '));
    return value === null ? words.map((word) => prefix + word.value) : `${prefix}<${value}>`;
  };

  test('completion candidates include commands and subcommands', () => {
    assert.ok(at('').includes('start') && at('').includes('what-if'));
    assert.deepEqual(at('model '), ['explain', 'select', 'train']);
  });

  test('completion identifies the expected value by its placeholder in the help', () => {
    assert.equal(at('run '), '<task>');
    assert.equal(at('run --json --time-limit 1m squares '), '<size>');
    assert.equal(at('drain -- '), '<node>');
    assert.equal(at('start --config '), '<FILE>');
    assert.equal(at('start --config=/etc/f'), '--config=<FILE>');
    assert.deepEqual(at('cancel run '), []);
  });

  test('completion candidates include options and their choices', () => {
    assert.ok(at('run -').includes('--max-slowdown'));
    assert.ok(at('benchmark --profiler ').includes('wallclock'));
    assert.ok(at('benchmark --profiler=w').includes('--profiler=wallclock'));
    assert.deepEqual(at('run -- --'), '<task>', 'after -- nothing is an option');
  });
});

test('words that bash split at colons and equals signs are joined again', () => {
  const join = (...pieces: string[]) => joinPieces(pieces);
  assert.deepEqual(join('run', 'squ'), { words: ['run', 'squ'], cut: 0 });
  assert.deepEqual(join('run', '--api', 'http', ':', '//h', ':', '82', 'x'), {
    words: ['run', '--api', 'http://h:82', 'x'],
    cut: 0,
  });
  assert.deepEqual(join('--node', '=', 'a'), { words: ['--node=a'], cut: 7 });
  assert.deepEqual(join('--node', '='), { words: ['--node='], cut: 7 });
});

describe('completion', () => {
  const folder = sharedDirectory();
  before(() => {
    const program = `#!/bin/sh\nexec '${process.execPath}' '${BUNDLE}' "$@"\n`;
    writeFileSync(join(folder, 'fsched'), program, { mode: 0o755 });
  });

  /** For each shell, the arguments that make it complete a command line that ends with the last of `words`. */
  const ASK: Readonly<Record<Shell, (words: readonly string[]) => readonly string[]>> = {
    bash: (words) => [
      '--norc',
      '-c',
      `source <(fsched completion bash); compopt() { echo "$@"; }
      COMP_WORDS=(fsched "$@") COMP_CWORD=$#; _fsched; printf '%s\\n' "\${COMPREPLY[@]}"`,
      'bash',
      ...words,
    ],
    zsh: (words) => [
      '-f',
      '-c',
      `compdef() {}; compset() {}; _files() { echo files; }; _describe() { print -l -- \${(P)2%%:*}; }
      source <(fsched completion zsh); words=(fsched "$@") CURRENT=$(($# + 1)); _fsched`,
      'zsh',
      ...words,
    ],
    fish: (words) => [
      '--no-config',
      '-c',
      `fsched completion fish | source; complete -C 'fsched ${words.join(' ')}' | string replace -r '\\t.*' ''; true`,
    ],
  };

  const ask = (shell: Shell, words: readonly string[], api: string): Promise<readonly string[]> => {
    const env = { PATH: `${folder}:${process.env.PATH}`, HOME: folder, FSCHED_API: api };
    return new Promise((resolve, reject) => {
      execFile(shell, ASK[shell](words), { env, cwd: folder }, (error, stdout, stderr) => {
        if (error !== null) reject(error);
        assert.equal(stderr, '');
        resolve(stdout.split('\n').filter((line) => line !== ''));
      });
    });
  };

  for (const shell of ['bash', 'zsh', 'fish'] as const) {
    const skip = spawnSync(shell, ['--version']).status !== 0 && `${shell} is not installed`;
    test(`${shell} completes commands, options and files, and task names if a node responds`, {
      skip,
    }, async () => {
      const dangerous = { ...task, name: `${task.name} $(reboot)` };
      await using node = await FakeNode.start({ 'GET /tasks': [200, { tasks: [task, dangerous] }] });
      assert.deepEqual(await ask(shell, ['statu'], node.url), ['status']);
      assert.deepEqual(await ask(shell, ['run', '--max'], node.url), ['--max-slowdown']);
      assert.deepEqual(await ask(shell, ['run', '--timeout', '60s', task.name.slice(0, 2)], node.url), [
        task.name,
      ]);
      assert.deepEqual(await ask(shell, ['run', ''], 'http://127.0.0.1:1'), []);
      const files = { bash: '-o default', zsh: 'files', fish: 'fsched' }[shell];
      assert.deepEqual(await ask(shell, ['backup', 'fs'], node.url), [files]);
    });
  }
});
