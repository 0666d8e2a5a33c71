/**
 * Kills all processes of a per-run user with one kill(-1). With CAP_KILL, that call would kill every process of the
 * machine, so each helper first checks that it has no capability left.
 */
import { actAs, type Ids } from '../../base/os/act-as.ts';

/**
 * The timeout of the shell that sends the kill signal. It needs only milliseconds, unless the run sends it SIGSTOP.
 */
const SHELL_KILL_TIMEOUT_MS = 500;
/**
 * The timeout of the protected kill helper. It is a Node process and starts more slowly, but only root can stop it.
 */
const PROTECTED_KILL_TIMEOUT_MS = 3000;
/** A uid that is never assigned (-1 in 16 bits). `--run-uids` cannot include it. */
const UNUSED_UID = 65_535;

/**
 * Returns a function that calls kill(-1) as the user. That reaches all the user's processes at once, including those
 * that fork and exit faster than a scan. The function returns false if the signal may not have been sent, because the
 * user can stop or kill the shell that sends it. Later calls then use a helper that the user cannot signal.
 */
export function userKiller(user: Ids): () => Promise<boolean> {
  if (user.uid === 0) throw new Error('root cannot be a per-run user');
  let shellFailed = false;
  return async () => {
    const reached = await (shellFailed ? killFromProtectedHelper(user) : killFromShell(user)).catch(
      () => false,
    );
    shellFailed ||= !reached;
    return reached;
  };
}

/** The helper's exit status after it has called kill(2). The shell, `setpriv` and Node never use it themselves. */
const SIGNAL_SENT = 42;
/** The line of /proc/self/status that shows no effective capability. */
const NO_CAPABILITIES = 'CapEff:\t0000000000000000';

export async function killFromShell(user: Ids, timeoutMs = SHELL_KILL_TIMEOUT_MS): Promise<boolean> {
  const script = `while read -r line; do
  if [ "$line" = '${NO_CAPABILITIES}' ]; then kill -s KILL -- -1; exit ${SIGNAL_SENT}; fi
done </proc/self/status
exit 1`;
  return (await actAs(user, ['sh', '-c', script], { cwd: '/', timeoutMs })) === SIGNAL_SENT;
}

/**
 * A process can signal another if its real or effective uid equals the target's real or saved uid (kill(2)). This
 * helper has the run's user as its effective uid only, and an unused uid as its real one. It can therefore kill all of
 * the user's processes and none of root's, and the user cannot signal it. It cannot be a shell, because an exec would
 * copy the effective uid to the saved one.
 *
 * The kernel drops capabilities only when the effective uid leaves 0. Under `no_new_privs`, the exec has already
 * replaced that uid and kept the capabilities, so the helper returns to 0 first.
 */
export async function killFromProtectedHelper(
  { uid }: Ids,
  timeoutMs = PROTECTED_KILL_TIMEOUT_MS,
): Promise<boolean> {
  const script = `process.seteuid(0);
process.seteuid(${uid});
if (process.getuid() !== ${UNUSED_UID} || process.geteuid() !== ${uid}) process.exit(1);
const status = require('node:fs').readFileSync('/proc/self/status', 'latin1');
if (!status.split('\\n').includes('${NO_CAPABILITIES}')) process.exit(1);
try { process.kill(-1, 'SIGKILL'); } catch (error) { if (error.code !== 'ESRCH') throw error; }
process.exit(${SIGNAL_SENT});`;
  const words = ['setpriv', '--ruid', String(UNUSED_UID), '--', process.execPath, '-e', script] as const;
  return (await actAs(null, [...words], { cwd: '/', timeoutMs })) === SIGNAL_SENT;
}
