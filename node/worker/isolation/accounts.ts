/** The passwd(5) and group(5) files of a sandbox. The node's own files do not list per-run users or LDAP users. */
import { readFile } from 'node:fs/promises';
import type { RunUser } from './types.ts';

/** File contents by name. A file that the node lacks is left out, because the sandbox has no mount point for it. */
export type AccountFiles = Partial<Record<'passwd' | 'group', string>>;

export async function readAccounts(): Promise<AccountFiles> {
  const files: AccountFiles = {};
  for (const name of ['passwd', 'group'] as const) {
    const text = await readFile(`/etc/${name}`, 'utf8').catch(() => null);
    if (text !== null) files[name] = text;
  }
  return files;
}

/** A user without a name, only a uid, gets the same login name in every run. */
export const loginName = ({ name }: RunUser): string => (/^\d+$/.test(name) ? 'fsched-run' : name);

/** Returns the files that differ from the node's. Java and ssh read the home directory from passwd, not from HOME. */
export function accountsFor({ passwd, group }: AccountFiles, user: RunUser, home: string): AccountFiles {
  const name = loginName(user);
  const entryOf = (id: number): RegExp => new RegExp(`^[^:\\n]*:[^:\\n]*:${id}:.*\\n?`, 'm');
  const entry = `${name}:x:${user.uid}:${user.gid}::${/[:\n]/.test(home) ? '/tmp' : home}:/bin/sh\n`;
  return {
    ...(passwd !== undefined && { passwd: entry + passwd.replace(entryOf(user.uid), '') }),
    ...(group !== undefined &&
      !entryOf(user.gid).test(group) && { group: `${name}:x:${user.gid}:\n${group}` }),
  };
}
