/** `npm start` in a fresh clone, with a fake npm, build and program. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync } from 'node:fs';
import { createServer } from 'node:net';
import { delimiter, join } from 'node:path';
import { test } from 'node:test';
import { hasNativeLibrary } from '../../../predictor/model/tensor-backend.ts';
import { ROOT } from '../../../site/navigation.ts';
import { type FileContents, sharedDirectory, writeFiles } from '../../support/builders/directories.ts';

const folder = sharedDirectory();
const skip = spawnSync('script', ['-qec', 'true', '/dev/null']).status !== 0 && 'needs script';

const CARRIED = `node_modules/node-linux-${process.arch}`;

const directoryOf = (files: FileContents): string =>
  writeFiles(mkdtempSync(join(folder, 'clone-')), files, 0o755);

/** Runs a shell command at a terminal, and returns its output. The fake npm fails if it is given `failing`. */
function atTerminal(args: string, failing = 'tfjs-node'): string {
  const clone = directoryOf({
    'tools/npm': `#!/bin/sh\necho chatter\ncase "$*" in *${failing}*) echo npm error >&2; exit 1;; esac`,
    [`${CARRIED}/package.json`]: JSON.stringify({ version: process.versions.node }),
    [`${CARRIED}/bin/node`]: `#!/bin/sh
echo "quiet=$FSCHED_QUIET_BUILD" >&2
echo 'console.log("args:", ...process.argv.slice(2))' > dist/fsched.js`,
  });
  for (const name of ['cli/bin', 'package.json', 'packaging'])
    cpSync(join(ROOT, name), join(clone, name), { recursive: true });
  const env = { PATH: `${join(clone, 'tools')}${delimiter}${process.env.PATH}` };
  const command = `'${process.execPath}' cli/bin/dev.mjs ${args}`;
  return spawnSync('script', ['-qec', command, '/dev/null'], { cwd: clone, env, encoding: 'utf8' }).stdout;
}

test('a start at a terminal omits optional parts, and serves function URLs', { skip }, () => {
  const output = atTerminal('start --rest 127.0.0.1:0');
  assert.doesNotMatch(output, /tfjs|chatter/);
  assert.match(output, /quiet=1/);
  assert.match(output, /args: start --function-urls 127\.0\.0\.1:0 --rest 127\.0\.0\.1:0/);
});

test('a build, and a start without a terminal, name what is missing', { skip }, () => {
  for (const args of ['--build-only', 'start --help 2>&1 | cat'])
    assert.match(atTerminal(args), /continuing without @tensorflow\/tfjs-node.*quiet=\s/s);
});

test('a start at a terminal shows the errors of a required step', { skip }, () => {
  assert.match(atTerminal('start', 'classic-level'), /npm error.*failed/s);
});

test('function URLs get port 8400 only if that cannot conflict, and never override a setting', async () => {
  const { canListen, functionUrlFlags } = await import(join(ROOT, 'cli/bin/dev-urls.mjs'));
  const addressOf = async (args: string[], environment = {}, taken: number[] = []): Promise<unknown> =>
    (await functionUrlFlags(args, environment, async (port: number) => !taken.includes(port)))[1];
  assert.equal(await addressOf(['--allow-network']), '127.0.0.1:8400');
  assert.equal(await addressOf([], {}, [8400]), '127.0.0.1:0');
  assert.equal(await addressOf([], {}, [8400, 0]), undefined);
  assert.equal(await addressOf(['--listen=127.0.0.1:8400']), '127.0.0.1:0');
  assert.equal(await addressOf([], { FSCHED_REST: '0.0.0.0:1' }), '127.0.0.1:0');
  assert.equal(await addressOf(['--config', 'a.json']), undefined);
  assert.equal(await addressOf([], { FSCHED_FUNCTION_URLS: '127.0.0.1:1' }), undefined);

  await using server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  assert.ok(typeof address === 'object' && address !== null);
  assert.deepEqual([await canListen(address.port), await canListen(0)], [false, true]);
});

test('tfjs-node counts as installed only with its native library', () => {
  const name = 'node_modules/@tensorflow/tfjs-node';
  const manifest = { [`${name}/package.json`]: '{}' };
  const layouts = [{}, manifest, { ...manifest, [`${name}/lib/napi-v8/tfjs_binding.node`]: '' }];
  const found = layouts.map((files) => hasNativeLibrary(join(directoryOf(files), 'fsched.js')));
  assert.deepEqual(found, [false, false, true]);
});
