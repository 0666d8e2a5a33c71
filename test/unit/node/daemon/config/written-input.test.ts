import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { durationMs, wholeNumber } from '../../../../../cli/api-command.ts';
import { readToken } from '../../../../../cli/api-token.ts';
import { Redactor } from '../../../../../cli/support/redactor.ts';
import { readHost } from '../../../../../node/daemon/config/config.ts';
import { type ExaminedConfig, examineConfig } from '../../../../../node/daemon/config/load.ts';
import { parseDuration, parseSize } from '../../../../../node/daemon/config/values.ts';
import { scratch } from '../../../../support/builders/directories.ts';

async function withFile<T>(content: string | Buffer, use: (path: string) => Promise<T>): Promise<T> {
  using directory = scratch();
  const path = directory.at('file');
  await writeFile(path, content);
  return await use(path);
}

const examine = (content: string | Buffer): Promise<ExaminedConfig> =>
  withFile(content, (config) =>
    examineConfig({ flags: { config }, environment: {}, workingDirectory: '/', host: readHost() }),
  );

const utf16 = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le');
const encodings = (text: string): Buffer[] => [
  Buffer.from(text),
  Buffer.from(`\uFEFF${text}`),
  utf16(text),
  utf16(text).swap16(),
];

test('configuration and token files may be UTF-8, or UTF-16 with a byte order mark', async () => {
  for (const bytes of encodings('{"name": "Müller"}\r\n'))
    assert.equal((await examine(bytes)).config.name, 'Müller');
  const token = 'abcdefghijklmnopqrstuvwxyz';
  for (const bytes of encodings(`${token}\r\n`))
    await withFile(bytes, async (path) => {
      assert.equal(readToken('token', path), token);
      assert.ok(!(await Redactor.of([path], [])).redact(`saw ${token}`).includes(token));
    });
});

test('the error for a malformed configuration names the cause', async () => {
  for (const [content, cause] of [
    [Buffer.from('{\n"name": "Müller"}', 'latin1'), /not UTF-8 text \(line 2\)/],
    ['{"name": "http://a",}', /not valid JSON.*line 1 column 21/],
    ['{"name": "a" // ours\n}', /not valid JSON.*line 1 column 14/],
    ["{'name': 'a'}", /not valid JSON.*line 1 column 2/],
    [Buffer.from('{}', 'utf16le'), /not UTF-8 text/],
    ['{"keepRunsFor": "6M"}', /could delete data: 6M means 6 minutes/],
    ['{"keepRunsFor": 86400}', /could delete data: 86400 means 1.44 minutes/],
    ['{"keepRuns": "5.000"}', /could delete data: 5.000 means 5;/],
    ['{"keepRuns": 5.000 }', /could delete data: 5.000 means 5;/],
  ] as const)
    assert.match((await examine(content)).faults[0]?.message ?? 'accepted', cause);
});

test('an ambiguous option value, such as a duration without a unit, is accepted with a warning', async () => {
  for (const [key, written, value, warning] of [
    ['drainTimeout', '30', 30, /30 means 30 milliseconds; add a unit/],
    ['foundingTokenTtl', '"6M"', 360_000, /6M means 6 minutes/],
    ['keepRunsFor', '"6m"', 360_000, /6m means 6 minutes/],
    ['keepRunsFor', '2592000000', 2_592_000_000, /means 30 days/],
    ['queueLimit', '"5.000"', 5, /5.000 means 5;/],
    ['queueLimit', '2.5', 3, /2.5 means 3;/],
  ] as const) {
    const { config, warnings } = await examine(`{"${key}": ${written}}`);
    assert.equal(config[key], value);
    assert.match(warnings.join(), warning);
  }
});

test('common spellings of times, sizes and counts are accepted without a warning', async () => {
  const { config, warnings, faults } = await examine(
    '{"drainTimeout": "1h30m", "keepRunsFor": "1w", "memoryLimit": "4Gi", "queueLimit": "1e6", "fileLimit": "100_000", "timeLimitMs": 5000}',
  );
  assert.deepEqual([...warnings, ...faults], []);
  assert.deepEqual(
    [config.drainTimeout, config.keepRunsFor, config.memoryLimit, config.queueLimit, config.fileLimit],
    [5_400_000, 604_800_000, 2 ** 32, 1e6, 1e5],
  );
  assert.deepEqual(
    ['1e6', '100_000'].map((text) => wholeNumber('SIZE', text)),
    [1e6, 1e5],
  );
});

test('malformed quantities in option values are rejected', () => {
  for (const text of ['1h30', '6m2d', '1 000', '1,5h', '1.5.5s', '6mo', '1_s', '1constructor', ''])
    assert.equal(parseDuration(0, 1e15)(text).ok, false, text);
  assert.equal(parseSize(0, 1e15)('1G500M').ok, false);
  for (const text of ['5.000', '5,000', '1.5', '1e30', '-1', ''])
    assert.throws(() => wholeNumber('SIZE', text), /whole number/);
  assert.throws(() => durationMs('--wait', '1e3'), /unit/);
});
