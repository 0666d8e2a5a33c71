/** A prefix that starts a daemon without root. */
import { execFileSync } from 'node:child_process';
import { BUNDLE } from './daemon-process.ts';

export const AS_USER = [
  'setpriv',
  '--reuid=54398',
  '--regid=54398',
  '--clear-groups',
  'env',
  'PATH=/usr/bin:/bin',
];

export function canDropRoot(): boolean {
  try {
    return (
      execFileSync('env', [...AS_USER, process.execPath, BUNDLE, '--version'], { stdio: 'pipe' }).length > 0
    );
  } catch {
    return false;
  }
}
