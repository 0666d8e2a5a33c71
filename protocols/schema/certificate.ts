/**
 * HTTPS certificates, and the accounts at the ACME authorities (RFC 8555) that issue them. An authority is known by
 * the URL of its directory.
 */
import Type from 'typebox';
import { MAX_NAME_LENGTH } from './domain.ts';
import { listOf, moment, name, nullable, oneOf, sentence, type Value, variant, whole } from './fields.ts';
import { SealedSecrets } from './secret.ts';
import { TenantName } from './tenant.ts';

export const DEFAULT_ACME_DIRECTORY = 'https://acme-v02.api.letsencrypt.org/directory';
export const MAX_URL_LENGTH = 1024;
export const MAX_CHAIN_LENGTH = 16_384;
export const MAX_FAILURE_LENGTH = 800;
export const MAX_WANTED_NAMES = 1_000;

const Url = name(MAX_URL_LENGTH);

/** The names of the secrets: the private key that is in use, and that of the order in progress. Both are PEM. */
export const KEY = 'key';
export const NEXT_KEY = 'next-key';

export const AcmeAccount = Type.Object({
  directory: Url,
  url: Url,
  /** That of the public key (RFC 7638). It is all that a node needs to answer a challenge. */
  thumbprint: name(64),
  secrets: SealedSecrets,
  revision: whole(),
});
export type AcmeAccount = Value<typeof AcmeAccount>;

/** A host name that a node serves over HTTPS. The API's name belongs to the default tenant. */
const ServedName = Type.Object({
  name: name(MAX_NAME_LENGTH),
  kind: oneOf(['domain', 'function_url', 'api']),
  tenant: TenantName,
});
export type ServedName = Value<typeof ServedName>;

const Issued = Type.Object({
  /** In PEM, with the intermediate certificates. */
  chain: Type.String({ maxLength: MAX_CHAIN_LENGTH }),
  validFromMs: moment(),
  validToMs: moment(),
});
export type Issued = Value<typeof Issued>;

export const Certificate = Type.Object({
  directory: Url,
  ...ServedName.properties,
  issued: nullable(Issued),
  /** The order in progress, which the next master continues. */
  orderUrl: nullable(Url),
  /** The latest of the attempts that have failed in a row. `notBeforeMs` is from the authority's Retry-After. */
  failure: nullable(
    Type.Object({
      message: sentence({ maxLength: MAX_FAILURE_LENGTH }),
      count: whole(),
      atMs: moment(),
      notBeforeMs: moment(),
    }),
  ),
  secrets: SealedSecrets,
  updatedAtMs: moment(),
  revision: whole(),
});
export type Certificate = Value<typeof Certificate>;
export type CertificateKey = Pick<Certificate, 'directory' | 'name'>;

export const keyOfCertificate = ({ directory, name }: CertificateKey): string => `${directory} ${name}`;

/** A certificate is renewed after two thirds of its lifetime, as Let's Encrypt recommends. */
export const renewalAtMs = ({ validFromMs, validToMs }: Issued): number =>
  validFromMs + ((validToMs - validFromMs) * 2) / 3;

/** Each put applies only if its revision is the next one. */
export const CERTIFICATE_COMMANDS = [
  variant('acme-account-put', { account: AcmeAccount }),
  variant('certificate-put', { certificate: Certificate }),
  variant('certificate-delete', { directory: Url, name: ServedName.properties.name, revision: whole() }),
] as const;

/** To the master: the sender's names that have no certificate, or one that is due. It replaces the previous list. */
export const WantedCertificates = variant('certificates-wanted', {
  directory: Url,
  names: listOf(ServedName, MAX_WANTED_NAMES),
  /** The sender's uptime. A restart ends the pause after a failure, as adding a domain again does. */
  upMs: whole(),
});
export type WantedCertificates = Value<typeof WantedCertificates>;
