/** What a detection rule reports about a project. */
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import type { Remark } from './remark.ts';

/** A command, and the file that it follows from. */
export interface Choice {
  readonly command: string;
  readonly source: string;
  /** Whether the command runs the start script of package.json. */
  readonly isStartScript?: true;
}

/** One way to run the project, or the reason why a project that was recognized has none. */
export interface Finding {
  readonly serve?: Choice;
  /** The port of a server that ignores $PORT, which the function needs as its setting `port`. */
  readonly port?: number;
  readonly build?: Choice;
  /** The builds whose results `build` needs. */
  readonly assets?: readonly Choice[];
  readonly remarks?: readonly Remark[];

  /**
   * Ranks `serve` below the servers without a rank.
   * - `secondary`: it may be a tool beside the application, so any other server comes first.
   * - `fallback`: it is a last resort, so even a Dockerfile comes first.
   */
  readonly rank?: 'secondary' | 'fallback' | undefined;
  /** Whether the usual command cannot start, and `serve` corrects it. A Dockerfile then comes first. */
  readonly isRepair?: boolean | undefined;
  /** Why `serve` is only offered to the user, and never chosen. */
  readonly doubt?: string;

  /** Why there is no `serve`. */
  readonly problem?: string;
  /** Whether the problem is that the start script is a development server, as that of a static site is. */
  readonly isOnlyDevelopment?: boolean;
}

/** A start that is never chosen. Its builds are complete, so no other rule adds to them. */
export interface Offer {
  readonly settings: Pick<FunctionConfig, 'serve' | 'static' | 'static_fallback'>;
  readonly builds: readonly string[];
  readonly source: string;
  readonly doubt: string;
}
