/** Preloads launcher/restart.c into the programs whose socket calls go to the port supervisor. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { PROGRAM_DIRECTORY } from '../../code/runtimes/programs.ts';
import { SHOWN_PROGRAMS } from '../isolation/image-view.ts';
import { PREPARED, type StepFactory } from './step.ts';

const NAME = `restart-${process.arch}.so`;
const LIBRARY = join(PROGRAM_DIRECTORY, NAME);

export const restartStep: StepFactory = () => ({
  async prepare({ access, environment, image }) {
    const path = image ? join(SHOWN_PROGRAMS, NAME) : LIBRARY;
    // The loader has no way to quote its separators.
    if (access.privatePort === undefined || /[\s:]/.test(path) || !existsSync(LIBRARY)) return PREPARED;
    const { readOnly = [] } = access;
    if (!image && !readOnly.includes(PROGRAM_DIRECTORY)) access.readOnly = [...readOnly, PROGRAM_DIRECTORY];
    // It goes last, because it does not pass calls on to later libraries.
    Object.assign(environment, { LD_PRELOAD: [environment.LD_PRELOAD, path].filter(Boolean).join(':') });
    return PREPARED;
  },
});
