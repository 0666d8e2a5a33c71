/** Runs the same process tests without the native launcher, with programs spawned directly by the daemon. */
process.env.TEST_LAUNCHER = 'none';
await import('./worker/launch.test.ts');
await import('./worker/kill.test.ts');
await import('./worker/unpacked-run.test.ts');
await import('./isolation/isolation.test.ts');
await import('./isolation/priority.test.ts');
await import('./isolation/sandbox.test.ts');
await import('./isolation/view.test.ts');
await import('./worker/deployed-run.test.ts');
await import('./worker/run-files.test.ts');
await import('./worker/run-settings.test.ts');
await import('./worker/resident.test.ts');
await import('./worker/borrowed-run.test.ts');
await import('./worker/time-sharing.test.ts');
