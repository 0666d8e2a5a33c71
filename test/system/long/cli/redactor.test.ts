import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { Redactor } from '../../../../cli/support/redactor.ts';
import { directoryWith } from '../../../support/builders/directories.ts';

describe('redaction of a support bundle', () => {
  test('the redactor hides the contents of secret files in every encoding', async (t) => {
    const folder = directoryWith(t);
    const key = randomBytes(68);
    const token = 'a "quoted" secret of the operator';
    const seal = randomBytes(32).toString('hex');
    const files = { key, token: `${token}\n`, seal: JSON.stringify({ format: 1, keys: [seal] }) };
    for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content);
    const paths = [...Object.keys(files), 'nothing'].map((name) => join(folder, name));
    const redactor = await Redactor.of(paths, ['of-the-environment']);
    const written = [
      ...[key.toString('hex'), key.toString('base64'), key.toString('base64url'), seal, token],
      ...[JSON.stringify(token), 'of-the-environment'],
    ];
    const text = redactor.redact(`before ${written.join(' between ')} after`);
    assert.equal(text.match(/\(hidden\)/g)?.length, written.length);
    assert.match(text, /^before (\S+ between )+\S+ after$/);
  });

  test('the redactor hides any text that looks like a secret', () => {
    const redactor = new Redactor([]);
    for (const [text, left] of [
      ['with fsa_0123abcd and fsj_4567ef', 'with (hidden) and (hidden)'],
      ['"authorization: Bearer abc.def"', '"authorization: Bearer (hidden)"'],
      ['https://me:pass@example.org/x', 'https://(hidden)@example.org/x'],
      ['{"db_password": "x\\"y", "name": "z"}', '{"db_password": "(hidden)", "name": "z"}'],
      ['a -----BEGIN EC PRIVATE KEY-----\nMHc\n-----END EC PRIVATE KEY----- b', 'a (hidden) b'],
    ] as const)
      assert.equal(redactor.redact(text), left);
  });

  test('the redactor keeps file names, ids and addresses', () => {
    const text = '{"tokenFile": "/etc/fsched/token", "id": "12D3KooW", "mesh": "/ip4/10.0.0.1/tcp/8300"}';
    assert.equal(new Redactor(['']).redact(text), text);
  });
});
