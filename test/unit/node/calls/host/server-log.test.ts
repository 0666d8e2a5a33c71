import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CHARS_PER_SECOND,
  HEADINGS,
  LATE_OUTPUT_MS,
  REPEATED_CHARS,
  ServerLog,
} from '../../../../../node/calls/host/server-log.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const linked: string[] = [];
  const log = new ServerLog(({ requestId, text }) => requestId !== null && linked.push(text), clock);
  const print = (text: string) => {
    clock.advance(1);
    log.write({ requestId: null, stream: 'stderr', text });
    clock.advance(1);
  };
  return { clock, log, print, linked };
}

test('output is called uncertain if another request ran during, just before or just after the failed one', () => {
  for (const other of ['none', 'long before', 'before', 'throughout', 'during', 'after']) {
    const { clock, log, print, linked } = setUp();
    if (other.endsWith('before')) log.begin()(null);
    if (other === 'long before') clock.advance(LATE_OUTPUT_MS);
    if (other === 'throughout') log.begin();
    print('earlier');
    const end = log.begin();
    if (other === 'during') log.begin()(null);
    print('trace');
    end('a');
    if (other === 'after') log.begin();
    clock.advance(LATE_OUTPUT_MS);
    const heading = other === 'none' || other === 'long before' ? HEADINGS.alone : HEADINGS.shared;
    assert.deepEqual(linked, [`${heading}trace`], other);
  }
});

test('nothing is repeated for a successful request, or for a failure without output', () => {
  const { clock, log, print, linked } = setUp();
  const end = log.begin();
  print('line');
  end(null);
  log.begin()('a');
  clock.advance(LATE_OUTPUT_MS);
  assert.deepEqual(linked, []);
});

test('of much output, the part around the response is repeated, and for a bounded number of failures', () => {
  const { clock, log, print, linked } = setUp();
  const ends = Array.from({ length: 40 }, () => log.begin());
  for (let line = 0; line < 400; line++) print('x'.repeat(1000));
  print('BEFORE');
  for (const end of ends) end('a');
  print('AFTER');
  for (let line = 0; line < 50; line++) print('y'.repeat(1000));
  clock.advance(LATE_OUTPUT_MS);
  assert.match(linked[0] ?? '', /xBEFOREAFTERy/);
  assert.equal(linked[0]?.length, HEADINGS.shared.length + REPEATED_CHARS.stderr);
  assert.equal(linked.indexOf(HEADINGS.omitted), Math.ceil(CHARS_PER_SECOND / REPEATED_CHARS.stderr));
});

test('the output nearest in time to the response is repeated in its order, from each stream up to its limit', () => {
  const { clock, log, linked } = setUp();
  const quarter = REPEATED_CHARS.stdout / 4;
  const printAfter = (ms: number, text: string) => {
    clock.advance(ms);
    log.write({ requestId: null, stream: 'stdout', text });
  };
  const repeated = () => {
    clock.advance(LATE_OUTPUT_MS);
    return linked
      .splice(0)
      .map((text) =>
        text.replace(HEADINGS.alone, '').replace(/(.)\1+/g, (run, char) => `${run.length / quarter}${char}`),
      );
  };
  let end = log.begin();
  printAfter(0, 'x'.repeat(quarter) + 'a'.repeat(quarter));
  printAfter(20, 'b'.repeat(quarter));
  printAfter(10, 'c'.repeat(quarter));
  end('r');
  printAfter(15, 'd'.repeat(quarter));
  printAfter(15, 'y'.repeat(quarter));
  assert.deepEqual(repeated(), ['1a1b1c1d']);
  end = log.begin();
  printAfter(0, 'a'.repeat(quarter));
  end('r');
  printAfter(1, 'b'.repeat(3 * quarter) + 'y'.repeat(quarter));
  assert.deepEqual(repeated(), ['1a3b']);
  end = log.begin();
  printAfter(0, 'once');
  end('r');
  assert.deepEqual(repeated(), ['once']);
});
