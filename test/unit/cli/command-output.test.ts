import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeClient } from '../../../cli/api-command.ts';
import { CommandOutput } from '../../../cli/deploy/command-output.ts';
import { CliError, EXIT, messageOf } from '../../../cli/exit-codes.ts';
import { FakeNode, framed } from '../../support/fake-node.ts';
import { isolate } from './run-command.ts';

const BUILD = { stage: 'build', run_id: 'r1' } as const;
const RELEASE = { stage: 'release', run_id: 'r2' } as const;
const ANSWERS = { 'GET /runs/r1/output': [200, framed('log\n')] } as const;

test("each command's output is copied once and in order, and a missing one does not fail the deploy", async (t) => {
  await using node = await FakeNode.start(ANSWERS);
  using own = isolate(t);
  const output = new CommandOutput(makeClient({ api: node.url }), (line) =>
    process.stderr.write(`${line}\n`),
  );
  output.follow([BUILD]);
  assert.deepEqual(
    [output.isCopying, output.hasNew([BUILD]), output.hasNew([BUILD, RELEASE])],
    [true, false, true],
  );
  output.follow([BUILD, RELEASE]);
  await output.finish();
  assert.match(
    own.printed.stderr,
    /^running the build .*\nlog\nlog\nrunning the release .*\nthe output of run r2 is incomplete.*\n$/,
  );
  assert.deepEqual(
    [
      output.isCopying,
      node.seen.every(({ request }) => request.includes('/output') === request.includes('follow=true')),
    ],
    [false, true],
  );
});

test('an error drops its quote of a log only if that was printed, and only a refusal waits for the log', async (t) => {
  await using node = await FakeNode.start(ANSWERS);
  using _own = isolate(t);
  const explain = async (error: Error, isQuiet = false) => {
    const report = t.mock.fn();
    const output = new CommandOutput(isQuiet ? null : makeClient({ api: node.url }), report);
    output.follow([BUILD]);
    return [messageOf(await output.explain(error)), report.mock.callCount()];
  };
  const text = 'run r1 failed\nlog';
  assert.deepEqual(await explain(new CliError(EXIT.REFUSED, text)), ['run r1 failed', 1]);
  assert.deepEqual(await explain(new CliError(EXIT.REFUSED, 'other\nr1')), ['other\nr1', 1]);
  assert.deepEqual(await explain(new CliError(EXIT.REFUSED, text), true), [text, 0]);
  assert.deepEqual(await explain(new Error(text)), [text, 0]);
  for (const code of [EXIT.UNREACHABLE, EXIT.NO_MASTER, EXIT.TIMED_OUT])
    assert.deepEqual(await explain(new CliError(code, text)), [text, 0]);
});

test('a queued command is not said to run', async (t) => {
  const queued = { state: 'queued', waits: { why: 'no CPU is free' } };
  const states = [queued, queued, { state: 'running' }];
  await using node = await FakeNode.start({ ...ANSWERS, 'GET /runs/r1': () => [200, states.shift()] });
  using _own = isolate(t);
  const lines: string[] = [];
  const output = new CommandOutput(makeClient({ api: node.url }), (line) => lines.push(line));
  output.follow([BUILD]);
  await output.finish();
  assert.deepEqual(lines, [
    'the build command (run r1) is queued: no CPU is free',
    'running the build command (run r1)',
  ]);
});
