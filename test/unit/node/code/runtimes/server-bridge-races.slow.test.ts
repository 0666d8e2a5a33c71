/** The bridge on a busy node, where the kernel may preempt a thread just before or after it sends a frame. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { compileProgram } from '../../../../../node/worker/launcher/compile.ts';
import { sharedDirectory } from '../../../../support/builders/directories.ts';
import { WITHOUT_COMPILER } from '../../../../support/hung-disk.ts';
import { IDLE_SERVER, SERVER, start } from './server-bridge-rig.ts';

const RUNTIMES = join(import.meta.dirname, '../../../../../node/code/runtimes');

/** STALL_BEFORE and STALL_AFTER name a kind of frame. */
const STALL = `#include "${RUNTIMES}/provided/bridge.h"
void __real_send_frame(const char *id, const char *kind, struct text body);
static void stall(const char *variable, const char *kind) {
  if (strcmp(getenv(variable) ?: "", kind) != 0) return;
  dprintf(STDOUT_FILENO, "stalled");
  usleep(500000);
}
void __wrap_send_frame(const char *id, const char *kind, struct text body) {
  stall("STALL_BEFORE", kind);
  __real_send_frame(id, kind, body);
  stall("STALL_AFTER", kind);
}`;

const sourcesIn = (folder: string, except: readonly string[] = []) =>
  readdirSync(join(RUNTIMES, folder))
    .filter((name) => name.endsWith('.c') && !except.includes(name))
    .map((name) => join(RUNTIMES, folder, name));

describe('a bridge with a stalled thread', { skip: WITHOUT_COMPILER }, () => {
  const directory = sharedDirectory();
  const bridge = join(directory, 'bridge');
  const startStalled = (source: string, stall: object) => start(source, process.execPath, stall, { bridge });
  before(async () => {
    writeFileSync(`${bridge}.c`, STALL);
    const sources = [`${bridge}.c`, ...sourcesIn('http'), ...sourcesIn('provided', ['main.c', 'calls.c'])];
    await compileProgram('cc', ['-O0', '-pthread', '-Wl,--wrap=send_frame', ...sources], bridge);
  });

  test('declines the call that follows the last response of its server', async () => {
    await using server = startStalled(SERVER, { STALL_AFTER: 'value' });
    await server.call({ stop: true });
    assert.equal(await server.call({}), 'unread');
  });

  test('reports the exit status of a server that exits as soon as it is ready', async () => {
    const source = `process.on('SIGUSR2', () => process.exit(7)); console.log(process.pid); ${SERVER}`;
    await using server = startStalled(source, { STALL_AFTER: 'ready' });
    const [output] = await once(server.stdout, 'data');
    assert.equal(await server.started, null);
    process.kill(Number.parseInt(String(output), 10), 'SIGUSR2');
    assert.deepEqual([await server.closed, server.faults], [[7, null], []]);
  });

  test('retires before it fails a call, so that the node sends it no further call', async () => {
    await using server = startStalled(IDLE_SERVER, { STALL_BEFORE: 'retire' });
    await server.stopListening();
    const dialled = server.send('GET /');
    await once(server.stdout, 'data');
    assert.deepEqual([await server.call({}), server.isRetired()], ['Server.ConnectionError', true]);
    assert.equal(await dialled, 'gone');
  });
});
