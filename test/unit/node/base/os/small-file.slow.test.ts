import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { readSmallFile, readSmallFileSync } from '../../../../../node/base/os/small-file.ts';
import { sharedDirectory } from '../../../../support/builders/directories.ts';

const folder = sharedDirectory();

let made = 0;
function fifo(): string {
  made += 1;
  const path = join(folder, `fifo-${made}`);
  execFileSync('mkfifo', [path]);
  return path;
}

/** The asynchronous and the synchronous reader, with the same signature. */
const READERS = [
  ['readSmallFile', readSmallFile],
  ['readSmallFileSync', async (...args: Parameters<typeof readSmallFileSync>) => readSmallFileSync(...args)],
] as const;

for (const [name, read] of READERS) {
  describe(name, () => {
    test('the file reader reads a regular file, including an empty one', async () => {
      const path = join(folder, 'file');
      await writeFile(path, 'secret\n');
      assert.equal(await read(path), 'secret\n');
      await writeFile(path, '');
      assert.equal(await read(path), '');
      assert.equal(await read('/dev/null'), '');
    });

    test('the file reader reads a whole FIFO even if the writer opens it and writes late', async () => {
      const path = fifo();
      const writer = spawn('sh', [
        '-c',
        'sleep 0.1; exec >"$1"; sleep 0.1; printf se; sleep 0.1; printf cret',
        'sh',
        path,
      ]);
      assert.equal(await read(path), 'secret');
      writer.kill();
    });

    test('the file reader times out on a FIFO that has no writer, or whose writer sends nothing', async () => {
      const lonely = fifo();
      await assert.rejects(read(lonely, { patienceMs: 60 }), /timed out waiting/);
      const silent = fifo();
      const writer = spawn('sh', ['-c', 'exec 3<>"$1"; exec sleep 60', 'sh', silent]);
      await assert.rejects(read(silent, { patienceMs: 300 }), /timed out/);
      writer.kill();
    });

    test('the file reader rejects an endless file', async () => {
      await assert.rejects(read('/dev/zero'), /wrong file/);
    });

    test('the file reader passes on the system error for a directory or a missing file', async () => {
      await assert.rejects(read(folder), { code: 'EISDIR' });
      await assert.rejects(read(join(folder, 'nothing')), { code: 'ENOENT' });
    });
  });
}

test("a shell's process substitution can be read as a file", () => {
  const program = `
    import { readSmallFile } from ${JSON.stringify(new URL('../../../../../node/base/os/small-file.ts', import.meta.url).href)};
    console.log(await readSmallFile(process.argv[1]));`;
  const command = `"$0" --import tsx --input-type=module -e "$1" <(sleep 0.1; echo a-token)`;
  const output = execFileSync('bash', ['-c', command, process.execPath, program], { encoding: 'utf8' });
  assert.equal(output, 'a-token\n\n');
});
