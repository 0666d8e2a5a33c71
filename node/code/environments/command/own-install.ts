/** Which build commands still run after the installation of the top-level package.json has failed. Pure. */

const OWN_INSTALL = /(?:^|&& )(?:npm|npx --yes yarn@1) install /;
const IN_SUBDIRECTORY = /\(cd (?:\.\/)?\w[\w./-]{0,255} && (?:(?!\bcd |\.\.\/)[^()]){0,4096}\)/g;

/** Whether the command runs an installer that may accept what the node's npm has rejected. */
export const hasOwnInstall = (command: string): boolean => OWN_INSTALL.test(command);

/** Whether every step runs in a subdirectory. The top-level packages are then usually tools for development. */
export function staysInSubdirectories(command: string): boolean {
  const grouped = command.startsWith('cd ') ? `(${command})` : command;
  return /^[ &]*$/.test(grouped.replace(IN_SUBDIRECTORY, ''));
}
