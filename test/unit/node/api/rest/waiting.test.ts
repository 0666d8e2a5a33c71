import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { frameOutput } from '../../../../../node/api/rest/output-framer.ts';
import { OutputReader } from '../../../../../node/api/rest/output-frames.ts';
import { POLL_GRACE_MS, PolledJobs } from '../../../../../node/api/rest/polled-jobs.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { sendRaw, startRest } from './harness.ts';
import { StubNode } from './stub-node.ts';

test('by default, a wait is capped only over HTTP/1.0, and not on routes that released clients use', async (t) => {
  const invoke = '/functions/f/invoke?durable=true';
  const submit = '/submit?wait=300';
  for (const [proxyTimeout, version, path, waitMs] of [
    ['auto', '1.0', invoke, 45_000],
    ['auto', '1.0', submit, 300_000],
    ['auto', '1.1', invoke, null],
    [null, '1.0', invoke, null],
    [20_000, '1.1', submit, 15_000],
  ] as const) {
    await using rest = await startRest({ proxyTimeout }, new StubNode(), { clock: new FakeClock() });
    const { mock } = t.mock.method(rest.stub.services.runReader, 'awaitEnd');
    const body = '{"function_name":"f"}';
    await sendRaw(
      rest.port,
      `POST ${path} HTTP/${version}\r\nHost: localhost\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    );
    assert.equal(mock.calls[0]?.arguments[1], waitMs);
  }
});

test('a polled job starts once, and is cancelled when the polling stops', async () => {
  const clock = new FakeClock();
  const { signal } = new AbortController();
  const jobs = new PolledJobs<never>(clock, signal);
  const started: AbortSignal[] = [];
  for (let polls = 0; polls < 3; polls++) {
    const polled = jobs.poll('key', (cancelled) => new Promise(() => started.push(cancelled)), 1000, signal);
    clock.advance(1000);
    assert.equal(await polled, null);
    clock.advance(POLL_GRACE_MS - 1);
  }
  assert.deepEqual(
    started.map(({ aborted }) => aborted),
    [false],
  );
  clock.advance(1);
  assert.equal(started[0]?.aborted, true);
});

test('the output reader throws if a stream breaks, and repeats or skips no bytes on reconnecting', async () => {
  const reader = new OutputReader();
  let text = '';
  async function connect(attempt: number, output: string, isBroken: boolean): Promise<void> {
    const content = Readable.from([Object.assign(Buffer.from(output), { attempt, position: 0 })]);
    const lines = await Array.fromAsync(
      frameOutput(content, { heartbeatMs: 1, isTruncated: async () => false, clock: new FakeClock() }),
    );
    const bytes = Buffer.from((isBroken ? lines.slice(0, -1) : lines).join(''));
    for await (const fresh of reader.read(Readable.from([bytes.subarray(0, 9), bytes.subarray(9)])))
      text += Buffer.from(fresh);
  }
  await assert.rejects(connect(1, 'one', true), /ended early/);
  await assert.rejects(connect(1, 'one two', true), /ended early/);
  await connect(2, 'é'.repeat(60_000), false);
  assert.equal(text, `one two${'é'.repeat(60_000)}`);
});
