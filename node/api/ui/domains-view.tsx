/** Custom domains, and the names that tenants may use. */

import { useState } from 'preact/hooks';
import type { Certificate, CustomDomain, DomainGrant } from '../../../client/index.ts';
import { bodyOf, fsched } from './api.ts';
import { Action } from './forms.tsx';
import { domainUrl } from './function-addresses.ts';
import { headersFor } from './function-names.ts';
import { RequestButton } from './request-button.tsx';
import { certificateFailure, certificateState, DOMAIN_STATUS } from './shared/domain-text.ts';
import { caller, mayAdminister, mayManage, tenants } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { ExternalLink, Section, Table, TextField } from './widgets.tsx';

/** Sends a change, and reloads the lists afterwards. */
type Change = <T>(request: Promise<T>) => Promise<T>;

export function DomainsView() {
  const [changes, setChanges] = useState(0);
  const { value, error } = useApi((signal) => fsched.GET('/domains', { signal }), [changes], 2 * POLL_MS);
  const change: Change = (request) => request.finally(() => setChanges((count) => count + 1));
  return (
    <div class="domains">
      <h1>Domains</h1>
      {error !== null && <p class="refusal">{error}</p>}
      {value !== null && <Domains domains={value.domains} change={change} />}
      {value?.certificates?.length ? <Certificates certificates={value.certificates} /> : null}
      {value !== null && <Grants grants={value.grants} change={change} />}
    </div>
  );
}

const textOf = (form: FormData, field: string): string => String(form.get(field)).trim();

function Domains({
  domains,
  change,
}: {
  readonly domains: readonly CustomDomain[];
  readonly change: Change;
}) {
  const add = async (form: FormData): Promise<string> => {
    const request = fsched.PUT('/domains/{name}', {
      params: { path: { name: textOf(form, 'name') } },
      body: { target: textOf(form, 'target') },
      headers: headersFor({ tenant: textOf(form, 'tenant') }),
    });
    const { name, target } = await change(bodyOf(request));
    return `${name} serves ${target}. Point its DNS record at the nodes or their proxy.`;
  };
  const remove = ({ name }: CustomDomain) => (
    <RequestButton
      label="Remove"
      title={`Remove ${name}`}
      question={`Remove ${name}? Its visitors will get 404.`}
      ask={() => change(bodyOf(fsched.DELETE('/domains/{name}', { params: { path: { name } } })))}
    />
  );
  return (
    <Section title="Custom domains">
      <Table<CustomDomain>
        rows={domains}
        keyOf={({ name }) => name}
        optional={['Tenant', 'Same access as']}
        empty="No domains. A domain serves a function, an alias or a project's routes at your own host name."
        columns={{
          Domain: (domain) => {
            const url = domainUrl(domain);
            return url === null ? domain.name : <ExternalLink url={url} label={domain.name} />;
          },
          Tenant: ({ tenant }) => tenant,
          Target: ({ target }) => <code>{target}</code>,
          Status: ({ status }) => <span class="whole-words">{DOMAIN_STATUS[status]}</span>,
          'Same access as': ({ target_url: url }) => (url === null ? '–' : <ExternalLink url={url} />),
          ...(mayManage.value && { Actions: remove }),
        }}
      />
      {mayManage.value && (
        <Action title="Add a domain" button="Add domain" waiting={null} act={add}>
          <TextField label="Host name" name="name" required placeholder="shop.example.com" />
          <TextField label="Target" name="target" required placeholder="routes:shop" />
          <TenantField />
          <p class="soft">A target is FUNCTION, FUNCTION@ALIAS or routes:NAME.</p>
        </Action>
      )}
    </Section>
  );
}

function Certificates({ certificates }: { readonly certificates: readonly Certificate[] }) {
  return (
    <Section title="Certificates">
      <Table<Certificate>
        rows={certificates}
        keyOf={({ name }) => name}
        empty="No certificates."
        columns={{
          Name: ({ name }) => name,
          State: (certificate) => <span class="whole-words">{certificateState(certificate)}</span>,
        }}
      />
      {certificates
        .flatMap((each) => certificateFailure(each) ?? [])
        .map((text) => (
          <p key={text} class="refusal">
            {text}
          </p>
        ))}
    </Section>
  );
}

function Grants({ grants, change }: { readonly grants: readonly DomainGrant[]; readonly change: Change }) {
  const allow = async (form: FormData): Promise<string> => {
    const request = fsched.PUT('/domain-grants/{pattern}', {
      params: { path: { pattern: textOf(form, 'pattern') } },
      body: { tenant: textOf(form, 'tenant') },
    });
    const { pattern, tenant } = await change(bodyOf(request));
    return `Tenant ${tenant} may use ${pattern}.`;
  };
  const withdraw = ({ pattern }: DomainGrant) => (
    <RequestButton
      label="Withdraw"
      title={`Withdraw ${pattern}`}
      ask={() => change(bodyOf(fsched.DELETE('/domain-grants/{pattern}', { params: { path: { pattern } } })))}
    />
  );
  return (
    <Section title="Allowed names">
      <Table<DomainGrant>
        rows={grants}
        keyOf={({ pattern }) => pattern}
        empty="No names are allowed. An admin decides which names each tenant may use."
        columns={{
          Names: ({ pattern }) => <code>{pattern}</code>,
          Tenant: ({ tenant }) => tenant,
          ...(mayAdminister.value && { Actions: withdraw }),
        }}
      />
      {mayAdminister.value && (
        <Action title="Allow names" button="Allow" waiting={null} act={allow}>
          <TextField label="Name or *.SUFFIX" name="pattern" required placeholder="*.example.com" />
          <TenantField />
        </Action>
      )}
    </Section>
  );
}

function TenantField() {
  const own = caller.value?.tenant ?? 'default';
  const [tenant, setTenant] = useState(own);
  const names = new Set([own, ...tenants.value.map(({ name }) => name)]);
  return (
    <label>
      Tenant
      <select name="tenant" value={tenant} onChange={({ currentTarget }) => setTenant(currentTarget.value)}>
        {[...names].map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
    </label>
  );
}
