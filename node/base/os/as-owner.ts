/**
 * Lets a helper program read this user's files whatever their modes. The helper becomes root of a user namespace that
 * maps only this user, which gives it no right to any other file (user_namespaces(7)).
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { succeeds } from '../lib/or-null.ts';
import { USUAL_PATH } from './search-path.ts';

type Words = readonly [string, ...string[]];

const UNSHARE = ['--map-root-user', '--'];
let isAvailable: Promise<boolean> | undefined;

/** Returns `words` itself for root, and on a machine that forbids user namespaces. */
export async function asOwner(words: Words): Promise<Words> {
  if (process.geteuid?.() === 0) return words;
  const probe = async () =>
    promisify(execFile)('unshare', [...UNSHARE, 'true'], { env: { PATH: USUAL_PATH } });
  isAvailable ??= succeeds(probe());
  return (await isAvailable) ? ['unshare', ...UNSHARE, ...words] : words;
}
