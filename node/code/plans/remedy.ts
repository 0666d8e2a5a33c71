/** What the rules that correct a failed deploy take and return. */

import type { Symptoms } from '../../../protocols/schema/candidates.ts';
import type { Project } from './project.ts';

/** A deploy that failed, or whose front page did. A command that it lacks is empty. */
export interface Attempt {
  readonly project: Project;
  readonly build: string;
  readonly serve: string;
  readonly release: string;
  readonly hasNetwork?: boolean;
  /** Whether the deploy has warned that `serve` starts a development server. */
  readonly isDevelopment?: boolean;
  readonly symptoms: Symptoms;
  readonly output: string;
}

/** The commands to change, and other flags to add. */
export interface Remedy {
  readonly source: string;
  readonly build?: string;
  readonly serve?: string;
  readonly flags?: readonly string[];
}

export type Rule = (attempt: Attempt) => Promise<Remedy | undefined> | Remedy | undefined;

export const chain = (...commands: readonly string[]): string => commands.filter(Boolean).join(' && ');
