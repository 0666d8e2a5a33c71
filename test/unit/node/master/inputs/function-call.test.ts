import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { expandTemplate, parseTemplate } from '../../../../../node/master/inputs/argument-template.ts';
import { readField, setField } from '../../../../../node/master/inputs/event-fields.ts';
import { type CallRequest, prepareCall } from '../../../../../node/master/inputs/function-call.ts';
import { predictedSize, profilesFor } from '../../../../../node/master/inputs/input-size.ts';
import { halveRequest } from '../../../../../node/master/profiling/benchmark-sizes.ts';
import type { FunctionSettings } from '../../../../../protocols/schema/function-settings.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { profileOf } from '../../../../support/builders/entities.ts';
import { assignment, finish, LLC, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const HANDLER = {
  deployment: { handler: { runtime: 'python', file: 'sort.py', name: 'handler' }, dependencies: null },
} as const;
const input = (name: string) => ({ name, sha256: TASK.sha256 });

function call(changes: Partial<Task>, request: CallRequest, { stateStore } = stateWithTask()) {
  const answer = prepareCall(stateStore, { ...TASK, ...changes }, request);
  if (!answer.ok) throw new Error(`${answer.error.code}: ${answer.error.message}`);
  return answer.value;
}

test('the input size comes from the named field or file', () => {
  const size = (sizeFrom: string, parameters: string) =>
    call({ settings: { sizeFrom } }, { parameters, inputs: [input('d/a'), input('d/b')] }).inputSize;
  assert.equal(size('size', '{"size":1e5}'), 100_000);
  assert.equal(size('query.n', '{"query":{"n":"250"}}'), 250);
  assert.equal(size('Records', '{"Records":[1,2,3]}'), 3);
  assert.equal(size('input.d', '{}'), 2 * TASK.size);
  assert.throws(() => size('n', '{"n":-1}'), /BAD_REQUEST.* -1/);
  assert.throws(() => size('n', '{"n":1,"input_size":2}'), /BAD_REQUEST.*1 and 2/);
});

test("a handler's event may use the input_size field for a value that is not a size", () => {
  for (const value of ['[224,224]', '"large"', '-1', 'null']) {
    const parameters = `{"input_size":${value}}`;
    const made = call(HANDLER, { parameters });
    assert.deepEqual([made.parameters, made.inputSize], [parameters, parameters.length]);
    assert.notEqual(made.sizeGuess, undefined);
    assert.throws(() => call({}, { parameters }), /BAD_REQUEST/);
  }
  const sized = { ...HANDLER, settings: { sizeFrom: 'n' } };
  assert.equal(call(sized, { parameters: '{"n":1,"input_size":224}' }).inputSize, 1);
});

test('an input size without a source is marked as a guess, and has the same value as in earlier releases', () => {
  const guessed = call({}, { parameters: '{"size":100000}' });
  assert.deepEqual([guessed.inputSize, guessed.sizeGuess], [15, { field: 'size' }]);
  assert.deepEqual(call({}, { parameters: '{"seed":99999,"rows":5}' }).sizeGuess, { field: 'rows' });
  assert.deepEqual(call({}, { parameters: '{"$(reboot)":5}' }).sizeGuess, { field: null });
  assert.deepEqual(call({}, { inputs: [input('data')] }).sizeGuess, { field: 'input.data' });
  assert.deepEqual(call({ settings: { sizeFrom: 'n' } }, {}).sizeGuess, { field: 'n' });
  assert.equal(call({}, { parameters: '{"input_size":7}' }).sizeGuess, undefined);
});

test('an empty event has size 0 only while the handler has no profiles at other sizes', () => {
  const state = stateWithTask();
  assert.equal(call(HANDLER, { parameters: '{}' }, state).sizeGuess, undefined);
  state.apply({ type: 'profile-put', profile: profileOf({ taskId: TASK.id, inputSize: 1000 }) });
  assert.deepEqual(call(HANDLER, { parameters: '{}' }, state).sizeGuess, { field: null });
});

test('no input size is guessed for a handler that was profiled without a size, and its event is unchanged', () => {
  const state = stateWithTask();
  state.apply({ type: 'profile-put', profile: profileOf({ taskId: TASK.id, inputSize: 0, unsized: true }) });
  state.apply({ type: 'profile-put', profile: profileOf({ taskId: TASK.id, inputSize: 1000 }) });
  for (const parameters of ['{"size":100000}', '[1,2]', '"text"', '{}', null]) {
    const sized = call(HANDLER, { parameters, inputs: [input('data')] }, state);
    assert.deepEqual([sized.inputSize, sized.sizeGuess, sized.parameters], [0, undefined, parameters]);
  }
  assert.equal(call(HANDLER, { parameters: '{"input_size":7}' }, state).inputSize, 7);
});

test('a profile without an input size predicts a call unless both the call and another profile have a size', () => {
  const unsized = { inputSize: 0, unsized: true } as const;
  const sized = { inputSize: 1000 };
  const sizes = (...profiles: (typeof sized)[]) => [null, 0, 7].map((size) => predictedSize(profiles, size));
  assert.deepEqual(sizes(), [null, 0, 7]);
  assert.deepEqual(sizes(sized), [null, null, 7]);
  assert.deepEqual(sizes(unsized), [0, 0, 0]);
  assert.deepEqual(sizes(unsized, sized), [0, 0, 7]);
  assert.deepEqual(profilesFor([unsized, sized], 0).profiles, [unsized]);
  assert.deepEqual(profilesFor([unsized, sized], 7).profiles, [sized]);
});

test('run times at a guessed size are hidden from the model, but are used for speculative execution', () => {
  const { stateStore, apply } = stateWithTask();
  for (const each of [spec('real'), spec('guessed', { sizeGuess: { field: null } })]) {
    apply({ type: 'run-create', spec: each, assignment: assignment() });
    apply(finish(each.id, 1, 1, { llc: LLC, executionTimeNs: 1e9 }));
  }
  assert.deepEqual(
    stateStore.runTimes(TASK.id).map(({ times }) => times.length),
    [1],
  );
  assert.equal(stateStore.runTimes(TASK.id, { withGuessed: true }).length, 2);
});

test('setting a field leaves the rest of the event unchanged', async () => {
  assert.equal(
    setField('{"id": 9007199254740993, "n": 8, "x": 1.0}', 'n', 4),
    '{"id": 9007199254740993, "n": 4, "x": 1.0}',
  );
  assert.equal(setField('[]', 'n', 4), null);
  const property = fc.property(
    fc.dictionary(fc.constantFrom('a', 'b', '"}'), fc.jsonValue()),
    fc.nat(),
    (event, size) => {
      const text = JSON.stringify(event, null, 1);
      const changed = setField(setField(text, 'a', size) ?? '', 'c.d', size) ?? '';
      assert.deepEqual(JSON.parse(changed), { ...JSON.parse(text), a: size, c: { d: size } });
      assert.equal(readField(changed, 'c.d'), String(size));
    },
  );
  await fc.assert(property, { seed: 1 });
});

test("a benchmark measures half the size only if halving it changes the function's input", () => {
  const request = {
    taskId: TASK.id,
    command: 'python3',
    inputSize: 4,
    timeLimitMs: null,
    idempotencyKey: null,
    profiler: 'auto',
    executions: null,
  } as const;
  const half = (settings: FunctionSettings, parameters: string | null, more = {}) =>
    halveRequest({ ...TASK, settings }, { ...request, parameters, ...more });
  assert.equal(half({ sizeFrom: 'n' }, '{"n":4}')?.parameters, '{"n":2}');
  assert.equal(half({}, null)?.inputSize, 2);
  assert.equal(half({}, '{"n":4}'), null);
  assert.equal(half({ sizeFrom: 'n' }, '{"n":[1,2,3,4]}'), null);
  assert.equal(half({ args: '--fixed' }, null), null);
  assert.equal(half({ sizeFrom: 'input.a' }, null, { inputs: [input('a')] }), null);
  assert.equal(half({}, null, { inputs: [input('a')] }), null);
});

test('a value in an argument template stays one argument and is not expanded again', () => {
  const parameters = '{"q":"a b; $(c) {size}","id":9007199254740993}';
  const expand = (template: string, command = './app') =>
    expandTemplate(template, 'app', { command, inputSize: 7, parameters });
  assert.deepEqual(expand("-q={event.q} {event.id} {size} {{size}} 'a{2}' '' {output.-o}"), {
    ok: true,
    value: ['-q=a b; $(c) {size}', '9007199254740993', '7', '{size}', 'a{2}', '', './-o'],
  });
  assert.deepEqual(expand('{size}', 'java -jar'), { ok: true, value: ['./app', '7'] });
  assert.deepEqual(expand('-cp {file} Main', 'java'), { ok: true, value: ['-cp', './app', 'Main'] });
  for (const template of ['{event.absent}', '{input.absent}']) assert.equal(expand(template).ok, false);
  for (const template of ['{sise}', '{input}', '{output.../x}', '{size} > out', '"open'])
    assert.equal(parseTemplate(template).ok, false, template);
  assert.throws(() => call({ settings: { args: '{size}' } }, { parameters }), /BAD_REQUEST.*input_size/);
});

test('a caller cannot add files to a function that has secrets, or replace its code', () => {
  const secrets = [{ name: 'KEY', size: 1, sealed: null }];
  const declared = { secrets, settings: { inputs: ['data'], outputs: ['out'] } };
  assert.throws(() => call({ secrets }, { inputs: [input('json.py')] }), /BAD_REQUEST.*json\.py/);
  assert.throws(() => call(declared, { inputs: [input('data.py')] }), /BAD_REQUEST.*data\.py/);
  assert.throws(() => call(declared, { outputs: ['.netrc'] }), /BAD_REQUEST.*\.netrc/);
  assert.equal(call(declared, { inputs: [input('data/a')], outputs: ['out/a'] }).inputs?.length, 1);
  assert.throws(() => call({}, { inputs: [input(TASK.fileName)] }), /BAD_REQUEST/);
  assert.throws(() => call({}, { inputs: [input('a/b'), input('a')] }), /BAD_REQUEST/);
});
