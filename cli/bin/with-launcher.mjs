/**
 * `launch.mjs` preloads this file into its child process. The parent cannot forward SIGKILL, so the child kills itself
 * when the parent dies.
 */
process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'));
// The IPC channel must not keep the process alive.
process.channel?.unref();
