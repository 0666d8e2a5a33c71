import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isUtf8Text } from '../../../../../node/code/runtimes/static/charset.ts';

const utf8 = (text: string): Buffer => Buffer.from(text);
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
const LEGACY = '<meta charset=windows-1252>';

test('text in UTF-8 is labelled', async () => {
  for (const [name, chunks] of Object.entries({
    empty: [],
    ASCII: [utf8('a')],
    'of each length': [utf8('é€😀')],
    'with a byte order mark': [utf8(`\ufeff${LEGACY}`)],
    declared: [utf8('<meta charset="UTF-8">')],
    'declared as UTF-16, which browsers read as UTF-8': [utf8('<meta charset=utf-16>')],
    'with an outdated declaration': [utf8(`${LEGACY}é`)],
    'with a declaration in a comment': [utf8(`<!-- ${LEGACY} -->`)],
    'with a stray byte': [utf8('é'), latin1('©')],
    'split inside a character': [latin1(`${LEGACY}\xe2`), latin1('\x82'), latin1('\xac')],
    'too long to scan': [utf8(LEGACY + 'é'.repeat(10_000)), latin1('é')],
  }))
    assert.equal(await isUtf8Text(chunks), true, name);
});

test('text in another encoding, or ASCII that declares one, is not labelled', async () => {
  for (const [name, chunks] of Object.entries({
    'Windows-1252': [latin1('café au lait')],
    'that ends in its only accent': [latin1('café')],
    'with a late accent': [utf8('a'), latin1('©')],
    'with an interrupted character': [latin1('\xc3'), utf8('a'), latin1('\xa9')],
    Shift_JIS: [Buffer.from('93fa967b8cea', 'hex')],
    'ISO-2022-JP': [utf8('\x1b$BF|K\\\x1b(B')],
    'UTF-16': [Buffer.from('\ufeffa', 'utf16le')],
    'declared, and partly valid by chance': [latin1(`${LEGACY}Ã©Ã© é`)],
    meta: [utf8(LEGACY)],
    'http-equiv': [utf8(`<META HTTP-EQUIV="Content-Type"\r\nCONTENT='text/html; CHARSET = ISO-8859-2'>`)],
    XML: [utf8('<?xml version="1.0" encoding="koi8-r"?>')],
    CSS: [utf8('@charset "iso-8859-15";')],
  }))
    assert.equal(await isUtf8Text(chunks), false, name);
});
