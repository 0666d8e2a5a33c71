import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { connect } from 'node:net';
import { test } from 'node:test';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { type Rest, sendRaw, startRest, until } from './harness.ts';

const BOUNDARY = 'xxBOUNDARYxx';
const NEW = '/controller/task/new';
const MiB = 1024 * 1024;

/** Builds a form as raw bytes, so that a test can send malformed input that FormData would correct. */
const part = (disposition: string, content: string) =>
  `--${BOUNDARY}\r\nContent-Disposition: form-data; ${disposition}\r\n\r\n${content}\r\n`;
const filePart = (fileName: string, content = 'print(1)') =>
  part(`name="file"; filename="${fileName}"`, content);
const post = (rest: Rest, form: string) =>
  rest.call('POST', NEW, form, { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` });
const end = `--${BOUNDARY}--\r\n`;

test('an upload is streamed to the task service, with fields before and after the file', async () => {
  await using rest = await startRest();
  const content = Buffer.alloc(3 * MiB, 'abc');
  const form = new FormData();
  form.set('name', 'sorter');
  form.set('file', new Blob([content]), 'quick sort.py');
  form.set('command', 'python3 -u');
  form.set('entry', 'src/main.py');
  form.set('environment', '{"TZ": "UTC", "A": "ü=\\n"}');
  form.set('warm', '3');
  form.set('max_running', '7');
  const reply = await rest.form(form);
  assert.equal(reply.status, 200);
  assert.equal(reply.text, '{"task_id":"task123"}');
  assert.deepEqual(rest.stub.uploads, [
    {
      fileName: 'quick sort.py',
      bytes: content.length,
      sha256: createHash('sha256').update(content).digest('hex'),
      name: 'sorter',
      command: 'python3 -u',
      secrets: [],
      entry: 'src/main.py',
      environment: [
        { name: 'A', value: 'ü=\n' },
        { name: 'TZ', value: 'UTC' },
      ],
      warm: 3,
      maxRunning: 7,
      failed: false,
    },
  ]);
});

test('an upload form with only a file sets neither a name nor a command', async () => {
  await using rest = await startRest();
  assert.equal((await post(rest, filePart('a.py') + end)).status, 200);
  assert.deepEqual([rest.stub.uploads[0]?.name, rest.stub.uploads[0]?.command], [null, null]);
});

test('an upload without a file or a form gets 400 with instructions', async () => {
  await using rest = await startRest();
  const forms = [end, part('name="name"', 'x') + end, part('name="file"', 'no file name') + end];
  for (const form of forms) {
    const reply = await post(rest, form);
    assert.equal(reply.status, 400, form);
    assert.match(String(reply.json.message), /no file specified.*curl -F file=@/);
  }
  const other = await post(rest, part('name="program"; filename="a.py"', 'x') + end);
  assert.match(String(other.json.message), /in the field "file"/);
  for (const headers of [{ 'content-type': 'application/json' }, { 'content-type': 'text/x-python' }, {}]) {
    const reply = await rest.call('POST', NEW, '{"file": "x"}', headers);
    assert.equal(reply.status, 400, JSON.stringify(headers));
    assert.match(String(reply.json.message), /no file specified/);
  }
  assert.equal((await rest.call('POST', NEW)).status, 400);
  assert.deepEqual(rest.stub.uploads, []);
});

const badNames: readonly [string, RegExp][] = [
  ['../x', /without a path/],
  ['/etc/passwd', /without a path/],
  ['a/b.py', /without a path/],
  ['a\\\\b.py', /without a path/],
  ['.', /without a path/],
  ['..', /without a path/],
  ['', /has no name/],
  ['a\u0000b', /control characters|malformed/],
  ['a\u0007b.py', /control characters/],
  ['a\tb.py', /control characters/],
  ['x'.repeat(256), /longer than 255 bytes/],
  ['ä'.repeat(128), /longer than 255 bytes/],
];
test('an upload gets 400 if its file name is a path, has control characters, is empty or is too long', async () => {
  await using rest = await startRest();
  for (const [name, message] of badNames) {
    const reply = await post(rest, filePart(name) + end);
    assert.equal(reply.status, 400, `${JSON.stringify(name)}: ${reply.text}`);
    assert.match(String(reply.json.message), message, JSON.stringify(name));
  }
  assert.deepEqual(rest.stub.uploads, []);
  assert.equal((await post(rest, filePart('a%22 100%.py') + end)).status, 200);
  assert.deepEqual(
    rest.stub.uploads.map(({ fileName }) => fileName),
    ['a" 100%.py'],
    'as browsers write it',
  );
  assert.equal((await post(rest, filePart(`${'x'.repeat(252)}.py`) + end)).status, 200);
});

test('a form with several files gets 400 and leaves nothing behind', async () => {
  await using rest = await startRest();
  const reply = await post(rest, filePart('a.py') + filePart('b.py') + end);
  assert.equal(reply.status, 400);
  assert.match(String(reply.json.message), /one file at a time/);
  await until(() => rest.stub.uploads[0]?.failed === true, 'the upload to fail');
});

test('invalid fields and malformed forms get 400 and leave nothing behind', async () => {
  await using rest = await startRest();
  const file = filePart('a.py');
  const broken = [
    file + part('name="name"', ''),
    file + part('name="name"', 'x'.repeat(256)),
    file + part('name="command"', 'a\nb'),
    ...['-1', '17', '1.5', 'two', ''].map((warm) => file + part('name="warm"', warm)),
    ...['0', '1.5', 'none', ''].map((most) => file + part('name="max_running"', most)),
    file + part('name="command"', 'x'.repeat(5000)),
    file + part('name="command"', 'x'.repeat(9000)),
    file + Array.from({ length: 30 }, (_, at) => part(`name="f${at}"`, 'x')).join(''),
    file.slice(0, -4),
  ];
  for (const [at, form] of broken.entries()) {
    const reply = await post(rest, at === broken.length - 1 ? form : form + end);
    assert.equal(reply.status, 400, `${at}: ${reply.text}`);
    assert.equal(reply.json.code, 'BAD_REQUEST');
  }
  const noBoundary = await rest.call('POST', NEW, file + end, { 'content-type': 'multipart/form-data' });
  assert.equal(noBoundary.status, 400);
  await until(() => rest.stub.uploads.every((upload) => upload.failed), 'the uploads to fail');
  assert.equal((await post(rest, file + end)).status, 200);
});

test('an oversized Content-Length gets 413 before the body is read', async () => {
  await using rest = await startRest({ maxUploadBytes: MiB });
  const head = `POST ${NEW} HTTP/1.1\r\nHost: localhost\r\nContent-Type: multipart/form-data; boundary=${BOUNDARY}\r\nContent-Length: ${1024 * MiB}\r\n`;
  const early = await sendRaw(rest.port, `${head}\r\n${filePart('a.py')}`, /TOO_LARGE/);
  assert.match(early, /^HTTP\/1\.1 413 /);
  // A client that sends Expect does not get 100 Continue.
  const asked = await sendRaw(rest.port, `${head}Expect: 100-continue\r\n\r\n`, /TOO_LARGE/);
  assert.match(asked, /^HTTP\/1\.1 413 /);
  assert.match(asked, /connection: close/i);
  assert.deepEqual(rest.stub.uploads, []);
  assert.equal((await rest.call('GET', '/healthz')).status, 200);
});

test('an oversized direct call gets 413 before its credentials are checked', async () => {
  await using rest = await startRest({ maxUploadBytes: MiB });
  const head = `POST /functions/f/invoke HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer x\r\nContent-Length: ${4 * MiB}\r\n\r\n`;
  assert.match(await sendRaw(rest.port, head, /"code"/), /^HTTP\/1\.1 413 /);
});

test('a client that sends Expect with an allowed size gets 100 Continue', async () => {
  await using rest = await startRest();
  const form = filePart('a.py') + end;
  const received = await sendRaw(
    rest.port,
    `POST ${NEW} HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Type: multipart/form-data; boundary=${BOUNDARY}\r\nContent-Length: ${form.length}\r\n\r\n${form}`,
    /task_id/,
  );
  assert.match(received, /^HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 200 OK/);
});

test('an oversized chunked upload gets a readable 413 as soon as it passes the limit', async () => {
  await using rest = await startRest({ maxUploadBytes: MiB });
  const chunk = Buffer.alloc(64 * 1024, 'x');
  const socket = connect(rest.port, '127.0.0.1');
  let received = '';
  socket.on('data', (data) => {
    received += data.toString('latin1');
  });
  const closed = new Promise((resolve) => socket.on('close', resolve));
  socket.on('error', () => {});
  const send = (data: Buffer) =>
    new Promise<void>((resolve) => {
      const framed = Buffer.concat([
        Buffer.from(`${data.length.toString(16)}\r\n`),
        data,
        Buffer.from('\r\n'),
      ]);
      socket.write(framed, () => resolve());
    });
  socket.write(
    `POST ${NEW} HTTP/1.1\r\nHost: localhost\r\nContent-Type: multipart/form-data; boundary=${BOUNDARY}\r\nTransfer-Encoding: chunked\r\n\r\n`,
  );
  await send(Buffer.from(filePart('a.py', '').slice(0, -2)));
  // Send twice the limit without ending the body, so the client is still sending when it is refused.
  for (let sent = 0; sent < 32; sent += 1) await send(chunk);
  await until(() => received.includes('TOO_LARGE'), 'the refusal');
  assert.match(received, /^HTTP\/1\.1 413 /);
  await until(() => rest.stub.uploads[0]?.failed === true, 'the upload to fail');
  // After a while, the server stops reading the rest of the body and closes the connection.
  await closed;
  assert.equal((await rest.call('GET', '/healthz')).status, 200);
});

test('an upload of exactly the size limit is accepted, and one byte more is refused', async () => {
  await using rest = await startRest({ maxUploadBytes: 1000 });
  assert.equal((await post(rest, filePart('a.py', 'x'.repeat(1000)) + end)).status, 200);
  const over = await post(rest, filePart('a.py', 'x'.repeat(1001)) + end);
  assert.deepEqual([over.status, over.json.code], [413, 'TOO_LARGE']);
  await until(() => rest.stub.uploads[1]?.failed === true, 'the upload to fail');
});

test('an upload that the client aborts leaves nothing behind', async () => {
  await using rest = await startRest();
  const socket = connect(rest.port, '127.0.0.1');
  socket.on('error', () => {});
  socket.write(
    `POST ${NEW} HTTP/1.1\r\nHost: localhost\r\nContent-Type: multipart/form-data; boundary=${BOUNDARY}\r\nContent-Length: 1000000\r\n\r\n${filePart('a.py', 'x'.repeat(5000))}`,
  );
  await until(() => (rest.stub.uploads[0]?.bytes ?? 0) > 0, 'the first bytes');
  socket.destroy();
  await until(() => rest.stub.uploads[0]?.failed === true, 'the upload to fail');
  assert.equal((await rest.call('GET', '/healthz')).status, 200);
});

test('if the task service refuses an upload while the file is streaming, the client gets the error', async () => {
  await using rest = await startRest();
  rest.stub.onUpload = async () => fail({ code: 'UNAVAILABLE', message: 'The disk is full.' });
  const form = new FormData();
  form.set('file', new Blob([Buffer.alloc(5 * MiB)]), 'a.bin');
  const reply = await rest.form(form);
  assert.equal(reply.status, 503);
  assert.deepEqual(reply.json, { message: 'The disk is full.', code: 'UNAVAILABLE' });
});

test('reading the fields of an upload before its content has ended throws', async () => {
  await using rest = await startRest();
  let early: unknown = null;
  rest.stub.onUpload = async (upload) => {
    try {
      upload.fields();
    } catch (error) {
      early = error;
    }
    return fail({ code: 'BAD_REQUEST', message: 'no' });
  };
  await post(rest, filePart('a.py') + end);
  assert.match(String(early), /only once its content has ended/);
});

test("if the task service aborts an upload, as on a full disk, the client gets the service's error", async () => {
  await using rest = await startRest();
  const turns = async () => {
    for (let i = 0; i < 50; i += 1) await new Promise((resolve) => setImmediate(resolve));
  };
  rest.stub.onUpload = async ({ content }) => {
    for await (const _chunk of content) {
      // Wait until the copy is blocked on this reader.
      await turns();
      break;
    }
    // Let the copy notice that the reader is gone before the task service responds.
    await turns();
    return fail({ code: 'UNAVAILABLE', message: 'the disk of this node is full', retryAfterSeconds: 5 });
  };
  const form = new FormData();
  form.set('file', new Blob([Buffer.alloc(4 * MiB)]), 'large.bin');
  const reply = await rest.form(form);
  assert.equal(reply.status, 503);
  assert.match(reply.text, /disk of this node is full/);
});

test('an upload is refused if its environment variables are invalid or could affect the launcher', async () => {
  await using rest = await startRest();
  const large = JSON.stringify(Object.fromEntries([...'abcdefgh'].map((name) => [name, 'x'.repeat(8000)])));
  for (const environment of [
    ...['', '[]', '"a"', 'null', '{"A": 1}', '{"A=B": ""}', '{"": ""}', '{"1": ""}', '{"A": "\\u0000"}'],
    ...['{"FSCHED_RUN_ID": "x"}', '{"LD_PRELOAD": "/x"}', large],
  ]) {
    const form = new FormData();
    form.set('environment', environment);
    form.set('file', new Blob(['x']), 'a.py');
    const reply = await rest.form(form);
    assert.equal(reply.status, 400, environment);
    assert.match(String(reply.json.message), /"environment" must be .*JSON/);
  }
});
