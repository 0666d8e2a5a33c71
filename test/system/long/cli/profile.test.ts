import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { sharedDirectory } from '../../../support/builders/directories.ts';
import { compile, missingTools, PROGRAMS } from '../../../support/c-programs.ts';
import { bundle } from './command-fixture.ts';

describe('fsched profile', { skip: missingTools() }, () => {
  const folder = sharedDirectory();
  const profile = (...args: string[]) => bundle.run(['profile', ...args, '--llc-geometry', '16x128KiB']);

  test('fsched profile plots cache needs, reports their growth with the input, and writes a picture', async () => {
    const program = compile(PROGRAMS.sweep, folder);
    const svg = join(folder, 'sweep.svg');
    const { exitCode, stdout, stderr } = await profile(
      program,
      program,
      '700',
      '--sizes',
      '350',
      '--svg',
      svg,
    );
    assert.deepEqual([exitCode, stderr], [0, '']);
    const lines = stdout.split('\n');
    assert.ok(lines.every((line) => line.length <= 80));
    assert.match(stdout, /^working set +7\d\d KiB/m);
    assert.match(stdout, /^this machine +\d+ of its 16 ways of 128 KiB keep it within 5 %/m);
    assert.match(stdout, /^twice the size +(1\.9|2\.0)\d x the working set/m);
    assert.match(await readFile(svg, 'utf8'), /^<svg /);
    const { sizes } = JSON.parse((await profile(program, program, '700', '--json')).stdout);
    assert.deepEqual([sizes.length, sizes[0].ways.length, sizes[0].processes], [1, 16, null]);
  });

  test('fsched profile needs no compiler, because its prebuilt tool works with the installed valgrind', async () => {
    const place = join(folder, 'bin');
    const home = join(folder, 'home');
    await mkdir(place);
    await symlink(execFileSync('which', ['valgrind'], { encoding: 'utf8' }).trim(), join(place, 'valgrind'));
    const script = join(folder, 'true.sh');
    await writeFile(script, 'true\n');
    const environment = { PATH: place, HOME: home };
    const { exitCode, stderr } = await bundle.run(['profile', '/bin/sh', script, '1'], environment);
    assert.deepEqual([exitCode, stderr.replace(/^fsched: cannot detect .*--llc-geometry\n/, '')], [0, '']);
  });

  test('fsched profile explains SIGILL and writes no report, even when a shell hides the signal', async () => {
    const program = compile(PROGRAMS.illegal, folder);
    for (const [command, status] of [
      [[program, '1'], 132],
      [['sh', '-c', `${program} 1; true`], 1],
    ] as const) {
      const { exitCode, stderr } = await bundle.run(['profile', '--json', '--', ...command]);
      assert.equal(exitCode, status, stderr);
      assert.match(stderr, /AVX-512/);
      assert.doesNotMatch(stderr, /neededWays/);
    }
  });

  test('fsched profile reports failures with a message and an exit code', async () => {
    const script = join(folder, 'bad.sh');
    await writeFile(script, 'echo no such size >&2; exit 3\n');
    for (const [args, code, said] of [
      [['sh', join(folder, 'missing.sh'), '5'], 2, /missing\.sh .*ENOENT/],
      [['no-such-program', script, '5'], 2, /no-such-program/],
      [['sh', script, 'many'], 2, /SIZE/],
      [['sh', script, '5', '--svg', '/nowhere/at.svg'], 2, /cannot be written/],
      [['sh', script, '5'], 1, /ended with 3 \(no such size\)/],
    ] as const) {
      const { exitCode, stderr } = await profile(...args);
      assert.equal(exitCode, code, stderr);
      assert.match(stderr, said);
    }
  });

  const argvOf = (args: readonly string[]) => [
    bundle.program,
    'profile',
    '--llc-geometry',
    '16x128KiB',
    ...args,
  ];
  const caller = () => ({ cwd: folder, env: { PATH: process.env.PATH, HOME: folder, GREETING: 'hello' } });
  const attached = (args: readonly string[], input = '') =>
    spawnSync(process.execPath, argvOf(args), { ...caller(), input, encoding: 'utf8' });

  test('fsched profile passes arguments, streams, directory, environment and exit status through', async () => {
    await writeFile(join(folder, 'relative.txt'), 'file\n');
    const script = 'cat relative.txt -; printf "[%s]" "$GREETING" "$@"; echo warning >&2; exit 42';
    const { status, stdout, stderr } = attached(
      ['--', 'sh', '-c', script, 'sh', '--json', '--version', '--', '', '$a *', '{size}'],
      'input\n',
    );
    assert.deepEqual([status, stdout], [42, 'file\ninput\n[hello][--json][--version][--][][$a *][{size}]']);
    assert.match(stderr, /^warning\n.*\nworking set /s);
  });

  test('fsched profile treats its arguments as a command line after --, or unless there are exactly three', () => {
    assert.equal(attached(['--', 'echo', 'a', '5']).stdout, 'a 5\n');
    const { status, stdout, stderr } = attached(['--json', 'echo', 'a']);
    const { argv, sizes } = JSON.parse(stderr);
    assert.deepEqual([status, stdout, argv, sizes[0].inputSize], [0, 'a\n', ['echo', 'a'], null]);
  });

  test('fsched profile substitutes each size and writes the report to a file', async () => {
    const program = compile(PROGRAMS.sweep, folder);
    const { status, stderr } = attached([
      '--json',
      '-o',
      'report.json',
      '--sizes',
      '350,700',
      '--',
      program,
      'unused',
      '{size}',
    ]);
    assert.deepEqual([status, stderr], [0, '']);
    const [small, large] = JSON.parse(await readFile(join(folder, 'report.json'), 'utf8')).sizes;
    assert.equal(Math.round(large.workingSetBytes / small.workingSetBytes), 2);
  });

  test('fsched profile rejects a bad command line before it runs anything', async () => {
    await writeFile(join(folder, 'plain'), 'echo ran\n');
    await writeFile(join(folder, 'setuid'), '', { mode: 0o4700 });
    for (const [args, code, message] of [
      [['--', 'no-such-program'], 127, /not found/],
      [['--', './plain'], 126, /not executable/],
      [['--', './setuid'], 126, /cannot run the setuid/],
      [['--'], 2, /missing required argument/],
      [['sh', '-c', 'echo ran'], 2, /put -- before/],
      [['echo', '--json'], 2, /put -- before/],
      [['--sizes', '1,000', '--', 'echo', '{size}'], 2, /commas separate sizes/],
      [['--sizes', '1,2', '--', 'echo'], 2, /needs \{size\}/],
      [['-o', 'missing/report', '--', 'echo'], 2, /cannot be written/],
    ] as const) {
      const { status, stdout, stderr } = attached(args);
      assert.deepEqual([status, stdout], [code, ''], stderr);
      assert.match(stderr, message);
    }
  });

  for (const [signal, target, status] of [
    ['SIGINT', 'process group', 130],
    ['SIGTERM', 'process', 143],
  ] as const)
    test(`fsched profile still reports after ${signal} to its ${target}`, async () => {
      const child = spawn(process.execPath, argvOf(['--', 'cat']), { ...caller(), detached: true });
      const ended = Promise.all([once(child, 'exit'), text(child.stderr)]);
      child.stdin.write('ready\n');
      await Promise.race([once(child.stdout, 'data'), ended]);
      assert.ok(child.pid);
      process.kill(target === 'process' ? child.pid : -child.pid, signal);
      const [[code], report] = await ended;
      assert.equal(code, status);
      assert.match(report, /^working set /m);
    });
});
