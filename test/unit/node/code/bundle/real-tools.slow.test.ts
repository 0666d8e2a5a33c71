/**
 * Tests archives made by real tools, both as uploads and as bundles. Each must unpack exactly, or be rejected with an
 * error that names the cause.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { extract } from '../../../../../node/code/bundle/extract.ts';
import { unpack } from '../../../../../node/worker/archive.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

const NOT_FOUND = 127;
const legacyZip = (codePage: string): string => `bsdtar --options hdrcharset=${codePage} -acf ../a.zip *`;

/** Each case has a command, the expected error if any, and the name of the packed file. */
const CASES: readonly (readonly [string, (RegExp | null)?, string?])[] = [
  ['zip ../a.zip *'],
  ['zip -fz ../a.zip *'],
  ['7z a ../a.zip *'],
  ['python3 -m zipfile -c ../a.zip *'],
  ['tar -czf ../a.tgz .', null, 'ü'.repeat(100)],
  ['bsdtar -czf ../a.tgz .', null, 'ü'.repeat(100)],
  ['tar -cf ../a.zip .'],
  ['zip ../a.tgz *'],
  [legacyZip('CP850')],
  [legacyZip('CP1252'), /code page/],
  [legacyZip('CP866'), /code page/, 'ввод.txt'],
  [legacyZip('CP932'), /code page/, 'テスト.txt'],
  ['bsdtar --format ustar --options hdrcharset=CP1252 -cf ../a.tar *', /not UTF-8/],
  ['bsdtar -cJf ../a.tgz *', /xz format/],
  ['bsdtar -cjf ../a.tar *', /bzip2 format/],
  ['tar -V label -cf ../a.tar *', /--label/],
  ['zip -P word ../a.zip *', /encrypted/],
];

for (const [command, refusal = null, entry = 'größe.txt'] of CASES)
  test(command, async (t) => {
    const root = directoryWith(t, { [`source/${entry}`]: 'content' });
    const env = { ...process.env, LC_ALL: 'C.UTF-8' };
    const { status, stderr } = spawnSync('sh', ['-c', command], { cwd: join(root, 'source'), env });
    if (status === NOT_FOUND) return t.skip('the tool is not installed');
    assert.equal(status, 0, String(stderr));
    const fileName = readdirSync(root).find((name) => name !== 'source') ?? '';
    const path = join(root, fileName);
    const upload = directoryWith(t, {});
    const bundle = join(root, 'bundle');
    const unpacked = await unpack({
      path,
      fileName,
      entry,
      directory: upload,
      owner: null,
      check: () => undefined,
    });
    const extracted = extract({ blobPath: path, fileName, directory: bundle }, () => undefined);
    if (refusal !== null) {
      await assert.rejects(extracted, refusal);
      return assert.match(unpacked.ok ? '' : unpacked.error, refusal);
    }
    await extracted;
    for (const directory of [upload, bundle])
      assert.deepEqual(
        [readdirSync(directory), readFileSync(join(directory, entry), 'utf8')],
        [[entry], 'content'],
      );
  });
