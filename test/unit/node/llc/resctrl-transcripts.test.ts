/** Replays every line of transcripts recorded from real kernels against the emulator. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Replay } from '../../../external/resctrl/replay.ts';
import { parseTranscript } from '../../../external/resctrl/transcript.ts';

const FACTS = fileURLToPath(new URL('../../../external/resctrl/transcripts/', import.meta.url));
const NAMES = [
  ...['intel.txt', 'intel-shareable-4-closids.txt', 'amd.txt', 'cdp.txt'],
  ...['6.1-amd-4ccx', '6.1-intel-mba', '6.12-amd', '6.12-intel', '6.12-intel-cdp'].map(
    (name) => `newer/${name}.txt`,
  ),
  ...['amd', 'intel', 'intel-cdp', 'intel-mba', 'intel-shareable', 'intel-sparse'].map(
    (name) => `newer/7.3-${name}.txt`,
  ),
];

describe('transcripts of a real resctrl', () => {
  for (const name of NAMES) {
    test(`the emulator reproduces every line of ${name}`, async () => {
      const text = readFileSync(FACTS + name, 'utf8');
      const replay = new Replay(text);
      assert.equal(replay.steps.length, text.trimEnd().split('\n').length);
      for (const step of replay.steps) {
        try {
          await replay.play(step);
        } catch (error) {
          throw new Error(`${name}:${step.line}: ${step.text}`, { cause: error });
        }
      }
    });
  }

  test('transcript replay refuses a line that it does not understand', () => {
    assert.throws(() => parseTranscript('mkdir g1 => ok last=[ok]\nwhat is this?\n'), /line 2/);
  });
});
