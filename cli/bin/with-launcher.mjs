/** Preloaded into the launcher's child. The launcher cannot forward SIGKILL, so the child exits when it is gone. */
process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'));
// The IPC channel must not keep the process alive.
process.channel?.unref();
