import { writeFile } from 'node:fs/promises';
import type { Command } from 'commander';
import { type ApiFlags, makeClient, maxSlowdownOption, wholeNumber, withApiOptions } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { findTask } from '../lookup.ts';
import { describeExplanation, describeModel } from '../model-view.ts';
import { note, passOn, show } from '../output.ts';

export function registerModel(program: Command): void {
  const model = withApiOptions(program.command('model'))
    .description('show the prediction model: version, scores, rollout and generosity')
    .action(showModel);
  withApiOptions(model.command('explain <task> [size]'))
    .description('explain how many ways a run would get, with the measured and predicted curves')
    .addOption(maxSlowdownOption('the maximum slowdown to choose ways for (default: the target, or 1.05)'))
    .option('--svg <file>', 'write an SVG chart to this file (- for standard output)')
    .addHelpText('after', '\nWithout SIZE, it explains recent work.')
    .action(explain);
  withApiOptions(model.command('select <version>'))
    .description('switch to a model version (0: the bundled model)')
    .action(selectVersion);
  withApiOptions(model.command('train'))
    .description("train on the cluster's measurements; the result is used only if it scores better")
    .action(train);
}

interface ExplainFlags extends ApiFlags {
  readonly maxSlowdown?: number;
  readonly svg?: string;
}

async function showModel(flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/predictor/model'), describeModel);
}

async function explain(wanted: string, size: string | undefined, flags: ExplainFlags): Promise<void> {
  const inputSize = size === undefined ? undefined : wholeNumber('SIZE', size);
  const client = makeClient(flags);
  const task = await findTask(client, wanted, 'read');
  const target = flags.maxSlowdown ?? task.settings?.max_slowdown ?? undefined;
  const query = { task_id: task.task_id, input_size: inputSize, max_slowdown: target };
  const path = '/predictor/explain';
  if (flags.svg !== undefined) {
    await save(flags.svg, await client.text(path, { query: { ...query, format: 'svg' } }));
    // The SVG went to standard output, so do not append text to it.
    if (flags.svg === '-') return;
  }
  show(flags, await client.get(path, { query }), describeExplanation);
}

async function save(file: string, picture: string): Promise<void> {
  if (file === '-') {
    passOn(process.stdout)(picture);
    return;
  }
  try {
    await writeFile(file, picture);
  } catch (cause) {
    throw CliError.because(EXIT.USAGE, '--svg: cannot write the chart', cause);
  }
  note(`wrote the chart to ${file}`);
}

async function selectVersion(wanted: string, flags: ApiFlags): Promise<void> {
  const body = { version: wholeNumber('VERSION', wanted) };
  const answer = await makeClient(flags).post('/predictor/model/select', { body });
  show(flags, answer, ({ message }) => [message]);
}

async function train(flags: ApiFlags): Promise<void> {
  const answer = await makeClient(flags).post('/predictor/model/train');
  show(flags, answer, ({ message }) => [message]);
}
