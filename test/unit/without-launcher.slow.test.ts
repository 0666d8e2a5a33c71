/** Runs the same process tests without the native launcher, with programs spawned directly by the daemon. */
process.env.TEST_LAUNCHER = 'none';
await import('./node/worker/launch.slow.test.ts');
await import('./node/worker/kill.slow.test.ts');
await import('./node/worker/unpacked-run.slow.test.ts');
await import('./node/worker/isolation/isolation.slow.test.ts');
await import('./node/worker/isolation/priority.slow.test.ts');
await import('./node/worker/isolation/sandbox.slow.test.ts');
await import('./node/worker/isolation/view.slow.test.ts');
await import('./node/worker/deployed-run.slow.test.ts');
await import('./node/worker/run-files.slow.test.ts');
await import('./node/worker/run-settings.slow.test.ts');
await import('./node/worker/resident.slow.test.ts');
await import('./node/worker/borrowed-run.slow.test.ts');
await import('./node/worker/time-sharing.slow.test.ts');
