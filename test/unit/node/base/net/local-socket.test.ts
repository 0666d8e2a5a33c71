import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempDisposableSync, readdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { connectLocally, listenLocally } from '../../../../../node/base/net/local-socket.ts';

test('a local socket leaves no file, is private, and passes the bytes that follow the purpose', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'long'.repeat(40)));
  using listener = await listenLocally<string>(directory.path, (purpose, socket) =>
    socket.on('data', (bytes) => socket.write(`${purpose} ${bytes}`)),
  );
  assert.deepEqual([readdirSync(directory.path), statSync(listener.path).mode & 0o777], [[], 0o600]);
  const socket = connectLocally(listener.path, 'a\nb');
  socket.write('early');
  assert.equal(String(await once(socket, 'data')), 'a\nb early');
  listener[Symbol.dispose]();
  await once(socket, 'close');
});
