/** Runs the same process tests without the native launcher, with programs spawned directly by the daemon. */
process.env.TEST_LAUNCHER = 'none';
await import('./worker/launch.slow.test.ts');
await import('./worker/kill.slow.test.ts');
await import('./worker/unpacked-run.slow.test.ts');
await import('./isolation/isolation.slow.test.ts');
await import('./isolation/priority.slow.test.ts');
await import('./isolation/sandbox.slow.test.ts');
await import('./isolation/view.slow.test.ts');
await import('./worker/deployed-run.slow.test.ts');
await import('./worker/run-files.slow.test.ts');
await import('./worker/run-settings.slow.test.ts');
await import('./worker/resident.slow.test.ts');
await import('./worker/borrowed-run.slow.test.ts');
await import('./worker/time-sharing.slow.test.ts');
