/** Generates tokens. */
import type { Random } from '../lib/ports.ts';

/** The prefix lets people and secret scanners recognize a token and its kind. */
const PREFIXES = { api: 'fsa_', join: 'fsj_' } as const;
export type TokenKind = keyof typeof PREFIXES;

/** Returns a new token with 256 random bits. */
export const newToken = (kind: TokenKind, random: Random): string =>
  `${PREFIXES[kind]}${random.id()}${random.id()}`;
