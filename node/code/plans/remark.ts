/** What a deploy tells the user about a project. */

export interface Remark {
  readonly text: string;
  /**
   * Every remark but an `obstacle` is a warning of a deploy that succeeds. One without a code is nothing else.
   * - `build`, `release` and `runtime` ask for that setting, and are left out if it is given.
   * - `cause` and `obstacle` may explain a failed build or start.
   * - `development` may too: it names a development server, whose packages the build removes.
   * - `stale-pin` says that the function gets a newer Python than its runtime.txt names. Its handler must then load.
   */
  readonly code?: RemarkCode;
}

type RemarkCode = 'build' | 'release' | 'runtime' | 'cause' | 'obstacle' | 'development' | 'stale-pin';

export const remarksOf = (texts: readonly string[], code?: RemarkCode): Remark[] =>
  texts.map((text) => ({ text, ...(code && { code }) }));

const distinctTexts = (remarks: readonly Remark[]): string[] => [...new Set(remarks.map(({ text }) => text))];

export const warningsOf = (remarks: readonly Remark[]): string[] =>
  distinctTexts(remarks.filter(({ code }) => code !== 'obstacle'));

export const textsWith = (remarks: readonly Remark[], ...codes: RemarkCode[]): string[] =>
  distinctTexts(remarks.filter(({ code }) => code !== undefined && codes.includes(code)));

export const withLines = (message: string, lines: readonly string[]): string =>
  [message, ...lines].join('\n');
