/** Names the faults of a server that its front page need not show. */
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import type { Project } from './project.ts';

const PREPARES = /migrat|upgrade|\bdb\b|init[-_]?db|\.sh/;
const MIGRATIONS = /^(?:[\w-]+\/){0,2}(?:alembic\.ini$|prisma\/migrations(?=\/))/;

export async function serverWarnings(
  project: Project,
  { serve = '', release }: FunctionConfig,
): Promise<string[]> {
  const warnings: string[] = [];
  const [migrations] = project.paths.flatMap((each) => MIGRATIONS.exec(each) ?? []);
  if (migrations !== undefined && release === undefined && !PREPARES.test(serve))
    warnings.push(
      `no command runs the migrations of ${migrations}: unless the application does, add them with --release`,
    );
  return warnings;
}
