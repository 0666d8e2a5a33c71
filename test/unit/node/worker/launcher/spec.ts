import type { ProgramSpec } from '../../../../../node/worker/launcher/frames.ts';

/** A minimal program spec. */
export const MINIMAL_SPEC: ProgramSpec = {
  words: ['/bin/true'],
  environment: { PATH: '/usr/bin:/bin' },
  directory: '/',
  file: null,
  isRemoved: false,
  input: null,
  outputLimitBytes: 1024,
  user: null,
  cpus: [],
  limits: new Map(),
  groupFile: null,
  view: null,
  filter: null,
  isHeld: false,
  isWarm: false,
  countsFile: null,
};
