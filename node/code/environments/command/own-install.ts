/** Which build commands still run after the installation of the top-level package.json has failed. Pure. */

const OWN_INSTALL = /(?:^|&& )(?:npm|npx --yes yarn@1) install /;

/** Whether the command runs an installer that may accept what the node's npm has rejected. */
export const hasOwnInstall = (command: string): boolean => OWN_INSTALL.test(command);
