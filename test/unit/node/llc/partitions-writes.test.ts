/**
 * Golden transcripts of the writes to resctrl, whose order keeps partitions apart while they change. After an intended
 * change, regenerate them with FSCHED_REWRITE=1 and review the diff.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { play } from './partitions-transcript.ts';

const FILE = new URL('partitions-writes.txt', import.meta.url);
const transcripts = readFileSync(FILE, 'utf8').trim().split('\n\n');

for (const [index, expected] of transcripts.entries()) {
  const [title = '', ...commands] = expected.split('\n').filter((line) => !line.startsWith(' '));
  test(title.slice(2), async () => {
    transcripts[index] = [title, ...(await play(commands))].join('\n');
    if (process.env.FSCHED_REWRITE === '1') writeFileSync(FILE, `${transcripts.join('\n\n')}\n`);
    else assert.equal(transcripts[index], expected);
  });
}
