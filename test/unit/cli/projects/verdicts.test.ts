import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Data } from '../../../../cli/projects/reading/document.ts';
import { type Inputs, Reading } from '../../../../cli/projects/reading/reading.ts';
import { Section } from '../../../../cli/projects/reading/section.ts';
import {
  judge,
  keys,
  listed,
  refused,
  TRANSLATED,
  warned,
} from '../../../../cli/projects/reading/verdicts.ts';
import { planOf, read, refusal, serverless } from './read.ts';

const TABLE = keys({ fn: keys({ role: listed('no role'), unread: TRANSLATED, disk: refused('no disk') }) });

/** Returns the listed paths, after a reader has done `prepare`. */
function judged(fn: Data, prepare: (fn: Section) => void): string[] {
  const reading = new Reading({} as Inputs);
  const root = new Section({ fn }, '', reading, (data) => data);
  prepare(root.get('fn'));
  judge(root, TABLE);
  return reading.findings.map(({ path }) => path);
}

test('a listed section gets no findings for its keys', () => {
  const fn = { role: 'a', unread: 'b', unknown: 'c' };
  assert.deepEqual(
    judged(fn, () => {}),
    ['fn.role', 'fn.unread', 'fn.unknown'],
  );
  assert.deepEqual(
    judged(fn, (each) => each.report('note')),
    ['fn'],
  );
});

test('a refused key is accepted only in a section that is left out', () => {
  const fn = { disk: 'a' };
  assert.throws(() => judged(fn, (each) => each.report('note')), refusal(/^fn\.disk/));
  assert.throws(() => judged(fn, (each) => each.get('disk').report('note')), refusal(/^fn\.disk/));
  assert.deepEqual(
    judged(fn, (each) => each.leaveOut('note')),
    ['fn'],
  );
});

test('a transformer is accepted on an event or a target that is not deployed', () => {
  const event = serverless(['events: [eventBridge: {pattern: {a: b}, inputPath: $.a}]']);
  assert.equal(read(event).findings.length, 1);
  const rule = `Resources:
  Fn: {Type: AWS::Lambda::Function, Properties: {Handler: a.b, Runtime: python3.13, Code: {ZipFile: x}}}
  Rule:
    Type: AWS::Events::Rule
    Properties: {ScheduleExpression: rate(1 day), Targets: [Arn: !GetAtt Fn.Arn, {Arn: other, InputPath: $.a}]}`;
  assert.equal(planOf(rule).schedules.length, 1);
});

test('an unread key is listed in any form, unless it is empty or a question is open', () => {
  const nested = keys({ a: TRANSLATED });
  for (const [key, verdict, hasQuestion, expected] of [
    ['a', TRANSLATED, false, ['not applied']],
    ['a', TRANSLATED, true, []],
    ['short', nested, false, ['not applied']],
    ['?', nested, false, ['not applied']],
    ['??', warned('advice'), false, ['advice']],
    [{ a: 1 }, warned('advice'), false, ['advice']],
    [{}, warned('advice'), false, []],
    [[], refused('advice'), false, []],
  ] as const) {
    const reading = new Reading({ answers: new Map() } as unknown as Inputs);
    if (hasQuestion) reading.ask('other', '');
    // "?" resolves to a placeholder, and "??" cannot be resolved without the answer.
    const resolve = (data: Data) =>
      data === '?' ? reading.ask('a', '') : data === '??' ? reading.settled(reading.ask('a', '')) : data;
    judge(new Section({ key }, '', reading, resolve), keys({ key: verdict }));
    assert.deepEqual(
      reading.findings.map(({ effect }) => effect),
      expected,
      JSON.stringify(key),
    );
  }
});
