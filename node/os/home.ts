import { homedir } from 'node:os';
import { orNull } from '../lib/or-null.ts';

/** Falls back to `/` for a uid without an account and without HOME, which is common in containers. */
export const homeDirectory = (): string => orNull(homedir) || '/';
