/** Uploads code, deploys it and shows the progress of its build. */

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Deployment, DeployProgress, DeployRequest } from '../../../client/index.ts';
import { bodyOf, type Call, fsched } from './api.ts';
import { lossesIn, requireConsent } from './data-loss.ts';
import { Action } from './forms.tsx';
import { headersFor, ownTenant, versionedName } from './function-names.ts';
import { Output } from './output.tsx';
import { addressOf, go } from './route.ts';
import { tenants } from './state.ts';
import { TextField } from './widgets.tsx';

const STAGES = {
  inspect: 'Unpacking…',
  pull: 'Pulling the image…',
  resolve: 'Resolving dependencies…',
  install: 'Installing dependencies…',
  build: 'Building…',
  release: 'Running the release command…',
  verify: 'Loading the handler…',
} as const;

/** `randomUUID` is missing on pages that are served over plain HTTP. */
const newKey = (): string => crypto.getRandomValues(new Uint32Array(4)).join('-');

/** Sends the deploy request. The form calls this function again with the same headers to poll for progress. */
type Send = (
  headers: Readonly<Record<string, string>>,
  signal: AbortSignal,
) => Call<Deployment | DeployProgress>;

interface DeployActionProps {
  readonly title: string;
  readonly button: string;
  readonly begin: (form: FormData, signal: AbortSignal) => Promise<Send>;
  readonly children: ComponentChildren;
}

/**
 * A form that creates a function version. It then opens the version's page, unless the deployment has warnings or the
 * version already existed.
 */
export function DeployAction({ title, button, begin, children }: DeployActionProps) {
  const [progress, setProgress] = useState<DeployProgress | null>(null);
  const deploy = async (form: FormData, signal: AbortSignal): Promise<ComponentChildren> => {
    const send = await begin(form, signal);
    const headers = { 'idempotency-key': newKey(), prefer: 'respond-async, wait=1' };
    const poll = () => bodyOf(send(headers, signal));
    let answer = await poll();
    for (; 'stage' in answer; answer = await poll()) setProgress(answer);
    if (answer.created && answer.warnings.length === 0) go('functions', answer.task_id);
    return (
      <>
        <a href={addressOf('functions', answer.task_id)}>{versionedName(answer)}</a>{' '}
        {answer.created ? 'is deployed.' : 'already has this code and these settings.'}
        {answer.warnings.map((warning) => `\nWarning: ${warning}`)}
      </>
    );
  };
  return (
    <>
      <Action
        title={title}
        button={button}
        waiting={progress === null ? 'Sending…' : STAGES[progress.stage]}
        act={(form, signal) => deploy(form, signal).finally(() => setProgress(null))}
      >
        {children}
      </Action>
      {progress?.run_id && <Output id={progress.run_id} stream="stderr" isOver={false} isTruncated={false} />}
    </>
  );
}

async function upload(form: FormData, signal: AbortSignal): Promise<Send> {
  const file = form.get('file') as File;
  const tenant = headersFor({ tenant: String(form.get('tenant') ?? ownTenant.value) });
  const { sha256 } = await bodyOf(fsched.POST('/files', { body: file, headers: tenant, signal }));
  const field = (name: string): string | undefined => String(form.get(name)).trim() || undefined;
  const body: DeployRequest = {
    sha256,
    file_name: file.name,
    name: field('name'),
    handler: field('handler'),
    size_from: field('size_from'),
  };
  const plan = await bodyOf(fsched.POST('/deployments/plan', { body, headers: tenant, signal }));
  requireConsent(lossesIn(plan));
  return (headers) => fsched.POST('/functions', { body, headers: { ...tenant, ...headers }, signal });
}

export function DeployForm() {
  const others = tenants.value.filter(({ name }) => name !== ownTenant.value);
  return (
    <DeployAction title="Deploy a function" button="Deploy" begin={upload}>
      <p class="soft wide">
        Choose a source file, or a .zip or .tar.gz with the code and its <code>requirements.txt</code> or{' '}
        <code>package.json</code>. Other settings come from <code>fsched.json</code> in the archive. An
        existing name gets a new version, which keeps its secrets and settings.
      </p>
      <label class="wide">
        Code
        <input name="file" type="file" required />
      </label>
      <TextField label="Name" name="name" placeholder="Default: the file name" />
      <TextField label="Handler, such as app.handler" name="handler" placeholder="Default: detected" />
      <TextField label="Event field with the input size" name="size_from" placeholder="Optional" />
      {others.length > 0 && (
        <label>
          Tenant
          <select name="tenant">
            {[ownTenant.value, ...others.map(({ name }) => name)].map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      )}
    </DeployAction>
  );
}
