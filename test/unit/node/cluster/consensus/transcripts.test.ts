/**
 * Golden transcripts of every message that the core sends. After an intended change, regenerate them with
 * FSCHED_REWRITE=1 and review the diff.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runTranscript } from './transcript.ts';

const DIRECTORY = join(import.meta.dirname, 'transcripts');

for (const name of readdirSync(DIRECTORY).sort()) {
  test(`the core's messages match the golden transcript ${name}`, () => {
    const path = join(DIRECTORY, name);
    const text = readFileSync(path, 'utf8');
    const actual = runTranscript(text);
    if (process.env.FSCHED_REWRITE === '1') writeFileSync(path, actual);
    else assert.equal(actual, text);
  });
}
