import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  commandFor,
  encodingProblem,
  functionNameOf,
  inputSizeOf,
} from '../../../../../node/master/inputs/submission.ts';

test('a function is named after its file, without the extension', () => {
  assert.equal(functionNameOf('page_rank.py'), 'page_rank');
  assert.equal(functionNameOf('archive.tar.gz'), 'archive');
  assert.equal(functionNameOf('Makefile'), 'Makefile');
  assert.equal(functionNameOf('.profile'), '.profile');
});

test('the start command comes from the file extension or the #! line, or is the compiled program itself', () => {
  const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');
  assert.equal(commandFor('a.PY', bytes('')), 'python3');
  assert.equal(commandFor('a.bin', bytes('')), null);
  assert.equal(commandFor('bin/walk', bytes('\x7fELF\x02')), './bin/walk');
  assert.equal(commandFor('a walk', bytes('\x7fELF\x02')), null, 'a command would need quotes');
  const shebang = (text: string): string | null => commandFor('a', bytes(text));
  assert.equal(shebang('#!/usr/bin/env python3\nprint()'), 'python3');
  assert.equal(shebang('#!/usr/bin/env -S node --no-warnings\n'), 'node --no-warnings');
  assert.equal(shebang('#! /bin/sh -e\r\n'), '/bin/sh -e');
  assert.equal(shebang('#!/usr/bin/perl\t-w # -*- perl -*-\n'), '/usr/bin/perl -w');
  assert.equal(commandFor('a.py', bytes('#!C:\\Python39\\python.exe\r\n')), 'python3');
  assert.equal(shebang('print()'), null);
  assert.equal(shebang('#!\n'), null);
});

test('a script with an encoding or line ending that its interpreter cannot read is detected', () => {
  const flaw = (text: string | Buffer, command: string | null = null): string | null =>
    encodingProblem('a', Buffer.from(text), command);
  assert.match(flaw(Buffer.from('\ufeff#!/bin/sh\n', 'utf16le')) ?? '', /UTF-16.* save a as UTF-8/);
  const utf16 = Buffer.from('\ufeffprint()\n', 'utf16le');
  assert.match(encodingProblem('a.py', utf16, 'python3') ?? '', /UTF-16/);
  assert.match(flaw(Buffer.from('\ufeff#!/bin/sh\n', 'utf16le').swap16()) ?? '', /UTF-16/);
  assert.match(flaw('\ufeff#!/bin/sh\n') ?? '', /byte order mark comes before its #! line/);
  assert.match(flaw('#!/bin/sh -e\r\nls\r\n', '/bin/sh -e') ?? '', /CR LF.* sh /);
  for (const line of ['#!/bin/bash', 'set -e'])
    assert.match(flaw(`\ufeff${line}\n`, 'sh') ?? '', /byte order/);
  assert.equal(flaw('\ufeffprint()\r\n', 'python3'), null, 'Python reads both');
  assert.equal(flaw('#!/bin/sh\nprintf "\r\n"\n', 'sh'), null);
  assert.equal(encodingProblem('a.csv', utf16, 'iconv -f UTF-16'), null, 'data');
  assert.equal(flaw('1;2\r\n', "sh -c 'wc $0'"), null, 'data');
  assert.equal(flaw('PK\0\r\n', 'sh'), null, 'an archive');
});

test('the input size is the input_size parameter, or else the size of the parameters in bytes', () => {
  assert.equal(inputSizeOf('{"input_size":12}'), 12);
  assert.equal(inputSizeOf('{"input_size": "12"}'), 12);
  for (const size of ['-1', '0.5', '1e300', '9007199254740993', '"x"', '""', 'null', '[1]'])
    assert.equal(inputSizeOf(`{"input_size":${size}}`), null, size);
  assert.equal(inputSizeOf('{"a": "ä"}'), 11);
  assert.equal(inputSizeOf(null), 0);
});
