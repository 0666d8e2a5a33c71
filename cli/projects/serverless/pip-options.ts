/** Turns `pipCmdExtraArgs` of serverless-python-requirements into the pip.conf that a build reads from the bundle. */
import { posix } from 'node:path';
import { isPypi } from '../../../node/code/manifests/python/formats/translation.ts';
import type { Section } from '../reading/section.ts';
import { PACKAGE_FIRST } from './script.ts';

const SHORT: Readonly<Record<string, string>> = { '-i': '--index-url', '-f': '--find-links' };
const LOCATION = /^--(?:index-url|extra-index-url|find-links)$/;
const TRANSLATED_FLAG = /^--(?:no-index|pre|require-hashes)$/;

/** These options change how or for which platform pip installs, but not what the code can import. */
const NEUTRAL_FLAG =
  /^(?:-[UIqv]+|--(?:no-(?:cache-dir|deps|dependencies|color|input|user|clean|build-isolation|warn-[\w-]+)|(?:no-)?(?:compile|use-pep517)|upgrade|force-reinstall|ignore-(?:installed|requires-python)|isolated|quiet|verbose|prefer-binary|disable-pip-version-check|break-system-packages|system))$/;
const NEUTRAL_OPTION =
  /^--(?:platform|implementation|python-version|abi|only-binary|no-binary|(?:default-)?timeout|retries|cache-dir|proxy|cert|client-cert|keyring-provider|log|progress-bar|root-user-action|upgrade-strategy|use-(?:deprecated|feature)|exists-action)$/;

const CREDENTIALS = /(?<=^\w+:\/\/)[^/]*@/;

/**
 * Returns the lines for the section `[install]`, and lists the other options.
 * @param directory where pip.conf goes, relative to the service
 */
export function readPipOptions(options: Section, directory: string): string[] {
  const lines: string[] = [];
  const words = options.items().flatMap((item) => {
    const { value, secret } = options.reading.traced(() => item.settled() ?? '');
    return (value.match(/\S+/g) ?? [])
      .flatMap((word) => /^(--[\w-]+)=(.*)$/.exec(word)?.slice(1) ?? [word])
      .map((text) => ({ text, secret }));
  });
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const option = SHORT[word.text] ?? word.text;
    const key = option.slice(2);
    if (TRANSLATED_FLAG.test(option)) lines.push(`${key} = true`);
    else if (LOCATION.test(option) || option === '--trusted-host') {
      const { text, secret } = words.shift() ?? options.refuse(`${option} needs a value`);
      const location = withoutCredentials(options, option, text, secret);
      // As in a Poetry source, PyPI stands for the nodes' own index, which may be a mirror.
      if (isPypi(location)) continue;
      const isPath = LOCATION.test(option) && !/^(?:\w+:|\/)/.test(location);
      lines.push(`${key} = ${isPath ? `./${posix.relative(directory, location)}` : location}`);
    } else if (NEUTRAL_FLAG.test(option) || (NEUTRAL_OPTION.test(option) && words.shift()))
      options.reading.report(
        `${options.path} (${option})`,
        'the nodes install the packages and their dependencies, for their own platform and with their own settings',
      );
    else options.warn(`the options that select other packages are not applied; ${PACKAGE_FIRST}`);
  }
  return lines;
}

/** The bundle is stored unencrypted, so it must not contain a password. */
function withoutCredentials(options: Section, option: string, location: string, isSecret: boolean): string {
  if (CREDENTIALS.test(location))
    options.reading.report(
      `${options.path} (${option})`,
      "the URL's credentials are not stored; put them into the file that NETRC names on the nodes",
    );
  else if (isSecret)
    options.refuse(
      `${option} has a secret, which would be stored with the code; give it with --param, or remove it and set the index in the nodes' pip.conf`,
    );
  return location.replace(CREDENTIALS, '');
}
