import { homedir } from 'node:os';
import { orNull } from '../lib/or-null.ts';

/** Returns the home directory, or `/` for a uid that has no account and no HOME, which is common in containers. */
export const homeDirectory = (): string => orNull(homedir) || '/';
