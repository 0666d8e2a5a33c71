import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Deployed, VersionRequest } from '../../../../../node/master/functions/deploy-types.ts';
import type { FunctionConfig, SettingsPatch } from '../../../../../protocols/schema/function-config.ts';
import type { Answer } from '../../../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { finish } from '../../cluster/state/fixtures.ts';
import { setUp } from './deploy-fixture.ts';

type Files = Readonly<Record<string, string>>;

/** The deploy fixture with a worker that finishes runs unless `script.isManual` is set. */
export function setUpStages(t: TestContext) {
  const base = setUp(t);
  const { stateStore, apply, platforms, systems, store, functions } = base;
  platforms.a = 'cpython-311-x86_64-glibc2.36';
  systems.a = 'node-24-x86_64-glibc2.36';
  const script = { built: { server: '\x7fELF' } as Files, fails: '', isManual: false };
  const runs: RunSpec[] = [];
  /** The names of the secrets that each run's task had. */
  const secrets: string[][] = [];
  const stageOf = (spec: RunSpec): string => spec.build?.stage ?? spec.purpose;

  function end(spec: RunSpec): void {
    const files = (spec.outputs ?? []).map((name) => ({ name, sha256: store(script.built), size: 7 }));
    apply({
      ...finish(spec.id, 1, 1, { files }),
      ...(script.fails === stageOf(spec) && {
        state: 'failed',
        error: 'the program ended with exit status 1; see its standard error',
      }),
    });
  }
  stateStore.onApplied((command) => {
    if (command.type !== 'run-create') return;
    runs.push(command.spec);
    secrets.push(stateStore.task(command.spec.taskId)?.secrets.map(({ name }) => name) ?? []);
    if (!script.isManual) setImmediate(end, command.spec);
  });

  function requestFor(files: Files, config: FunctionConfig, more: object = {}): VersionRequest {
    const { tenant = 'default' } = more as { tenant?: string };
    const sha256 = store(files);
    apply({ type: 'file-put', file: { tenant, sha256, size: 3, uploadedAtMs: 0 } });
    return { tenant, sha256, fileName: 'f.zip', config, secrets: [], upgrade: false, ...more };
  }

  /** Returns the version or the error code, followed by the stages that ran. */
  async function outline(pending: Promise<Answer<Deployed>>): Promise<(string | number | undefined)[]> {
    const before = runs.length;
    const answer = await pending;
    last.answer = answer;
    return [answer.ok ? answer.value.task.version : answer.error.code, ...runs.slice(before).map(stageOf)];
  }
  const last: { answer?: Answer<Deployed> } = {};

  return {
    ...base,
    script,
    runs,
    secrets,
    end,
    requestFor,
    deploy: (...request: Parameters<typeof requestFor>) =>
      outline(functions.service.deploy(requestFor(...request))),
    update: (changes: SettingsPatch, more: object = {}) =>
      outline(
        functions.service.deploy({ tenant: 'default', name: 'f', changes, mayKeepSecrets: true, ...more }),
      ),
    live: () => stateStore.taskNamed('f', 'default') ?? assert.fail(),
    /** The warnings or the error message of the last deployment. */
    said: () =>
      last.answer?.ok ? last.answer.value.warnings.join('\n') : (last.answer?.error.message ?? ''),
  };
}
