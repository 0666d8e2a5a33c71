/** Secrets in the requests that take them, and in responses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formOf, type Reply } from '../caller.ts';
import { runOf, SLEEPER } from '../features/steps.ts';
import { askedOf, column, RUN, shareScene } from './scene.ts';

const b64 = (value: string | Uint8Array): string => Buffer.from(value).toString('base64');
const KiB64 = new Uint8Array(64 * 1024);

const shared = shareScene();

const upload = (secrets: string) => formOf({ secrets }, { name: 'main.js', content: '//' });

/** Sends the secrets to each route that accepts them. */
async function sendToAll(secrets: unknown): Promise<Reply[]> {
  const { api, task_id } = await shared();
  return [
    await api.request('POST', RUN, { command: 'node', task_id, input_size: 1, secrets }),
    await api.request('POST', '/submit', { function_name: 'f', secrets }),
    await api.request('POST', '/controller/task/new', ...upload(JSON.stringify(secrets))),
  ];
}

test('secrets reach the services as bytes, sorted by name', async (t) => {
  const { master } = await shared();
  const run = t.mock.method(master.runs, 'run');
  const submit = t.mock.method(master.runs, 'submit');
  const create = t.mock.method(master.tasks, 'create');
  const binary = Uint8Array.of(0, 255, 10);
  const replies = await sendToAll({ b: b64(binary), A: b64('x'), __proto: '', _: b64(KiB64) });
  assert.deepEqual(column(replies, 'status'), [200, 202, 200]);
  for (const request of [askedOf(run)[0], askedOf(submit)[0], askedOf(create)[0]?.fields()])
    assert.deepEqual(request?.secrets, [
      { name: 'A', value: Uint8Array.of(120) },
      { name: '_', value: KiB64 },
      { name: '__proto', value: new Uint8Array() },
      { name: 'b', value: binary },
    ]);
});

test('an invalid secret is refused with an error that gives its name but not its value', async () => {
  const { api } = await shared();
  const many = Object.fromEntries(Array.from({ length: 33 }, (_, at) => [`S${at}`, '']));
  const much = Object.fromEntries(Array.from({ length: 5 }, (_, at) => [`S${at}`, b64(KiB64)]));
  for (const [secrets, status, expected] of [
    [['hunter2'], 400, /secrets"? must be/],
    [{ PASSWORD: 7 }, 400, /secrets"? must be/],
    [{ PASSWORD: 'hunter2' }, 400, /PASSWORD.*base64/],
    [{ '../x': 'aHVudGVyMg==' }, 400, /"\.\.\/x" .*secret name/],
    [{ '': '' }, 400, /"" .*secret name/],
    [{ ['x'.repeat(65)]: '' }, 400, /valid secret name/],
    [{ 'A\n': '' }, 400, /"A\\n" .*secret name/],
    [{ PASSWORD: b64(new Uint8Array(64 * 1024 + 1)) }, 413, /PASSWORD.*65536 bytes/],
    [many, 400, /33 secrets\D+32/],
    [much, 413, /327680 bytes\D+262144/],
  ] as const) {
    for (const reply of await sendToAll(secrets)) {
      assert.equal(reply.status, status, reply.text);
      assert.match(String(reply.json.message), expected);
      assert.doesNotMatch(reply.text, /hunter2|aHVudGVyMg/);
    }
  }
  const broken = await api.request('POST', '/controller/task/new', ...upload('{"PASSWORD": hunter2}'));
  assert.match(String(broken.json.message), /"secrets".*JSON/);
});

test('the maximum number of secrets of the maximum size fits into a JSON body and into a form', async () => {
  const most = Object.fromEntries(
    Array.from({ length: 32 }, (_, at) => [`S${at}`.padEnd(64, 'x'), b64(new Uint8Array(8192))]),
  );
  assert.deepEqual(column(await sendToAll(most), 'status'), [200, 202, 200]);
});

test('secrets appear in responses only by name', async () => {
  const { node, api } = await shared();
  const secrets = { PASSWORD: b64('hunter2') };
  const id = await api.upload('keeper', SLEEPER, { secrets: JSON.stringify(secrets) });
  const { run_id } = await api.ok('POST', '/submit', { ...runOf('keeper', 600_000), secrets });
  const { stateStore } = node.parts;
  const stored = [stateStore.task(id)?.secrets, stateStore.run(run_id)?.spec.secrets];
  const sealed = stored.flatMap((each) => Object.values(each?.[0]?.sealed ?? assert.fail()));
  for (const path of ['/tasks', `/tasks/${id}`, '/runs', `/runs/${run_id}`]) {
    const { text } = await api.request('GET', path);
    assert.match(text, /"secrets":\["PASSWORD"\]/, path);
    for (const hidden of [...sealed, secrets.PASSWORD, '"size":7,']) assert.ok(!text.includes(hidden), path);
  }
});
