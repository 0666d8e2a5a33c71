import { describeProblem, type Problem } from '../../protocols/schema/problem.ts';

/** The text of the problems that are no remarks, or null if there is none. */
export const textOf = (problems: readonly Problem[]): string | null =>
  problems
    .filter(({ code }) => code !== 'workers-starting')
    .map((each) => describeProblem(each))
    .join('\n') || null;
