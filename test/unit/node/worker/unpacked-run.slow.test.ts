import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { storedZip } from '../../../support/builders/archives.ts';
import { ISOLATION_MODES } from './isolation/machine.ts';
import { LaunchBench } from './launch-bench.ts';

describe('a program in an archive', () => {
  for (const [name, isolation, skip] of ISOLATION_MODES) {
    test(`a program in an archive gets a fresh copy of its files for each run, ${name}`, {
      skip,
    }, async () => {
      await using bench = await LaunchBench.create({ isolation: isolation() });
      const main = `
        const { readdirSync, rmSync, writeFileSync } = require('node:fs');
        console.log(require('./lib/word.cjs'), process.argv[2], readdirSync('.').join());
        writeFileSync('src/lib/word.cjs', 'module.exports = "changed"');
        rmSync('src/main.cjs');`;
      const files = {
        'src/main.cjs': main,
        'src/lib/word.cjs': 'module.exports = "word"',
        'bin/tool': '',
      };
      const archive = storedZip(files, 0o100755);
      const changes = { fileName: 'app.zip', entry: 'src/main.cjs', inputSize: 7 };
      for (const _ of [1, 2]) {
        const { stdout, stderr } = await bench.run(archive, changes);
        assert.equal(stdout, 'word 7 bin,src\n', stderr);
      }
      const tool = storedZip({ 'bin/tool': '#!/bin/sh\necho tool "$@"', data: 'x' }, 0o100755);
      const own = await bench.run(tool, { ...changes, entry: 'data', command: './bin/tool' });
      assert.match(own.stdout, /^tool \/.*\/data 7\n$/, own.error ?? own.stderr);
      const none = await bench.run(archive, { ...changes, entry: 'nothing' });
      assert.equal(none.state, 'failed');
      assert.match(none.error ?? '', /no file nothing\b/);
    });
  }
});
