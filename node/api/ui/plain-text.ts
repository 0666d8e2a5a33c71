/** Prepares the output of programs for display. Pure. */
import { printableLines } from '../../../protocols/schema/text.ts';

const ESC = '\\u001b';
const BEL = '\\u0007';
/** The sequences of ECMA-48 for colours and the cursor, for titles and links, and for character sets. */
const SEQUENCES = [
  `${ESC}\\[[0-?]*[ -/]*[@-~]`,
  `${ESC}\\][^${BEL}${ESC}\\n]*(?:${BEL}|${ESC}\\\\)`,
  `${ESC}(?:[()][0-~]|[78=>])`,
];
const sequence = new RegExp(SEQUENCES.join('|'), 'g');

/**
 * Removes terminal escape sequences, and marks other unprintable characters. A carriage return starts a new line, so
 * that a progress bar hides no text.
 */
export const plainText = (text: string): string =>
  printableLines(text.replace(sequence, '').replace(/\r+\n?/g, '\n'));
