/**
 * Preloaded into the launcher's child. The launcher cannot forward SIGKILL, so the child exits when the launcher dies.
 */
process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'));
// The IPC channel must not keep the process alive.
process.channel?.unref();
