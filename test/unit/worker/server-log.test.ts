import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CHARS_PER_SECOND,
  HEADINGS,
  LATE_OUTPUT_MS,
  REPEATED_CHARS,
  ServerLog,
} from '../../../node/worker/functions/server-log.ts';
import { FakeClock } from '../../support/fake-clock.ts';

function setUp() {
  const [clock, linked] = [new FakeClock(), [] as string[]];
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
