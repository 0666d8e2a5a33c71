/** Puts corrected commands before the other candidates of a deploy that failed, or whose front page did. */
import {
  describeCandidates,
  type OfferedCandidate,
  type Symptoms,
} from '../../../protocols/schema/candidates.ts';
import { configOf, PROCFILE } from '../../../protocols/schema/function-config.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { chooseInterpreter, requirementOf } from '../../base/lib/interpreter-choice.ts';
import { shellQuoted } from '../../base/lib/shell-quote.ts';
import { openBundleFiles } from '../../code/bundle/files.ts';
import { hasOwnInstall } from '../../code/environments/command/own-install.ts';
import { failedInstallerIn } from '../../code/plans/node-output.ts';
import { Project } from '../../code/plans/project.ts';
import { textsWith } from '../../code/plans/remark.ts';
import { remediesFor } from '../../code/plans/remedies.ts';
import type { Attempt, Remedy } from '../../code/plans/remedy.ts';
import { type CodeDependencies, readCode } from './deploy-code.ts';
import type { Prepared } from './deploy-types.ts';
import type { Draft, DraftDependencies } from './draft-types.ts';
import { wantedRuntime } from './wanted-runtime.ts';

type Dependencies = CodeDependencies & Pick<DraftDependencies, 'nodes'>;
type Failed = Pick<Draft, 'task' | 'derived' | 'guess' | 'pendingBuild' | 'remarks'>;

const MAX_OUTPUT_CHARACTERS = 32 * 1024;
const DERIVED_BUILD =
  'the build command follows from the project, so replace it with --build, or skip it with --build true';
const INSTALL_COMES_FIRST = 'package.json is installed before any build command, so correct its installation';

/** Returns the likely causes of a failed build or start. */
export function causesOf(
  { remarks, derived = [], pendingBuild }: Omit<Failed, 'task'>,
  { symptoms }: Pick<ApiFailure, 'symptoms'>,
): string[] {
  const isDerived = pendingBuild !== undefined && derived.some(({ setting }) => setting === 'build');
  const ofBuild = failedInstallerIn(symptoms?.build?.details ?? '') ? INSTALL_COMES_FIRST : DERIVED_BUILD;
  return [...textsWith(remarks, 'cause', 'obstacle', 'development'), ...(isDerived ? [ofBuild] : [])];
}

/**
 * `--serve` ends the derivation of the other commands, so it comes with them.
 * @param isDeclared whether a Procfile has the start command, which a flag then replaces only to change it
 */
function offerOf(
  remedy: Remedy,
  used: Pick<Attempt, 'build' | 'serve'> & { readonly others: readonly string[] },
  isDeclared: boolean,
): OfferedCandidate {
  const { source, flags = [] } = remedy;
  const isChanged = (remedy.build ?? remedy.serve) !== undefined;
  const serve = remedy.serve ?? (isChanged && !isDeclared ? used.serve : '');
  const words = Object.entries({
    '--build': remedy.build ?? (isChanged || flags.includes('--static') ? used.build : ''),
    '--serve': serve,
  }).flatMap((pair) => (pair[1] === '' ? [] : pair));
  return {
    source,
    flags: [...words, ...(isChanged ? used.others : []), ...flags].map(shellQuoted).join(' '),
  };
}

async function offersFor(
  { task, derived = [], pendingBuild, remarks }: Failed,
  text: string,
  symptoms: Symptoms,
  deps: Dependencies,
): Promise<OfferedCandidate[]> {
  const { deployment, settings = {} } = task;
  const expected = pendingBuild?.expected.find(({ setting }) => setting === 'serve')?.value;
  const { build = '', serve = expected ?? '', release = '' } = settings;
  const kept = {
    '--port': settings.port,
    '--fetch': settings.fetch,
    '--static': settings.static,
    '--static-fallback': settings.staticFallback,
  };
  const others = Object.entries(kept).flatMap(([flag, value]) =>
    value === undefined ? [] : [flag, String(value)],
  );
  const used = { build, serve, release, others };
  const output = text.slice(0, MAX_OUTPUT_CHARACTERS);
  const installed = deps.nodes().flatMap(({ interpreters = [] }) => interpreters);
  const requirement = requirementOf(deployment);
  const interpreter = requirement === null ? undefined : chooseInterpreter(installed, requirement);
  const hasNetwork = settings.network !== undefined;
  const isDevelopment = remarks.some(({ code }) => code === 'development');
  const find = async (project: Project): Promise<Remedy[]> => [
    ...(await remediesFor({ ...used, project, symptoms, output, hasNetwork, isDevelopment })),
    ...(await wantedRuntime(project, output, interpreter, installed)),
  ];
  const found = deployment?.image
    ? succeed(
        (await find(new Project({ paths: [], read: async () => null }))).filter(
          ({ flags }) => flags?.[0] === '--port',
        ),
      )
    : await readCode({ ...task, ...deployment?.built?.source }, deps, async (directory) =>
        succeed(await find(new Project(await openBundleFiles(directory), configOf(task).environment))),
      );
  const isDeclared = derived.some(({ source }) => source === PROCFILE);
  return found.ok ? found.value.map((remedy) => offerOf(remedy, used, isDeclared)) : [];
}

/** `--serve` replaces the whole Procfile, so its release command becomes a flag. */
function withRelease(offer: OfferedCandidate, { task, derived = [] }: Failed): OfferedCandidate {
  const release = derived.some(({ source }) => source === PROCFILE) ? task.settings?.release : undefined;
  return release === undefined || !offer.flags.includes('--serve ')
    ? offer
    : { ...offer, flags: `${offer.flags} --release ${shellQuoted(release)}` };
}

/** The CLI repeats the user's flags, which may include the build that has failed. */
const withOwnBuild = (offer: OfferedCandidate): OfferedCandidate =>
  offer.flags.startsWith('--serve ') ? { ...offer, flags: `--build true ${offer.flags}` } : offer;

/** Returns the other candidates, without those whose build would fail in the same way. */
function afterFailedBuild(symptoms: Symptoms, { task, derived = [], guess }: Failed): OfferedCandidate[] {
  const installer = failedInstallerIn(symptoms.build?.details ?? '');
  // Any build command starts that installation, even `true`, but a flag cannot remove the user's own.
  const mayLackBuild = installer !== undefined && derived.some(({ setting }) => setting === 'build');
  const differs = ({ flags }: OfferedCandidate): boolean => {
    if (flags.startsWith('--dockerfile')) return true;
    if (!symptoms.build?.isCommand) return false;
    if (installer === undefined)
      return !flags.startsWith(`--build ${shellQuoted(task.settings?.build ?? '')} `);
    const [, build] = /^--build ('(?:'\\''|[^'])*'|\S+)/.exec(flags) ?? [];
    if (build === undefined) return mayLackBuild;
    const command = build.replace(/^'|'$/g, '');
    return installer === 'npm' && hasOwnInstall(command);
  };
  const others = (guess?.others ?? []).filter(differs);
  return mayLackBuild ? others : others.map(withOwnBuild);
}

export async function withRemedies<Result extends Pick<Prepared, 'probe' | 'warnings'>>(
  result: Answer<Result>,
  draft: Failed,
  deps: Dependencies,
): Promise<Answer<Result>> {
  const symptoms = (result.ok ? { page: result.value.probe?.page } : result.error.symptoms) ?? {};
  const complete = async (text: string, listed: readonly OfferedCandidate[], others = listed) => {
    const report = text.replace(describeCandidates(listed), '');
    // Unreadable code must not hide the deploy's own result, or leave its version staged.
    const corrections = await offersFor(draft, report, symptoms, deps).catch(() => []);
    const candidates = [
      ...corrections,
      ...others.filter(({ flags }) => corrections.every((each) => each.flags !== flags)),
    ].map((each) => withRelease(each, draft));
    return { message: report + describeCandidates(candidates), candidates };
  };
  if (!result.ok) {
    const { message, candidates, reason } = result.error;
    if (candidates !== undefined) return fail({ ...result.error, ...(await complete(message, candidates)) });
    if (reason !== 'BUILD_FAILED') return result;
    const completed = await complete(message, [], afterFailedBuild(symptoms, draft));
    return completed.candidates.length === 0 ? result : fail({ ...result.error, ...completed });
  }
  const { probe, warnings } = result.value;
  if (!probe?.warning) return result;
  const { message: warning, candidates } = await complete(probe.warning, probe.candidates);
  return succeed({
    ...result.value,
    probe: { ...probe, warning, candidates },
    warnings: warnings.map((each) => (each === probe.warning ? warning : each)),
  });
}
