/** Finds the kernel setting that keeps an unprivileged daemon from creating a sandbox. */
import { readFileSync } from 'node:fs';
import { orNull } from '../../base/lib/or-null.ts';

const readSysctl = (name: string): string | null =>
  orNull(() => readFileSync(`/proc/sys/${name.replaceAll('.', '/')}`, 'latin1').trim());

/** Returns the cause and its remedy, or null if no known setting applies. */
export function explainUserNamespaces(
  launcherPath: string,
  uid: number | undefined = process.geteuid?.(),
  read: (name: string) => string | null = readSysctl,
): string | null {
  if (uid === 0) return null;
  for (const name of ['user.max_user_namespaces', 'kernel.unprivileged_userns_clone'])
    if (read(name) === '0')
      return `unprivileged user namespaces are disabled (${name}=0); raise that sysctl, or run the node as root`;
  const name = 'kernel.apparmor_restrict_unprivileged_userns';
  if (read(name) !== '1') return null;
  return `AppArmor restricts unprivileged user namespaces (${name}=1, the default since Ubuntu 24.04); run the node as root, or give ${launcherPath} an AppArmor profile with the rule "userns," (see docs/secure/sandbox.md)`;
}
