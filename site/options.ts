/** Generates the page of node options from the table that also defines the help of `fsched start`. */
import { LIVE_OPTIONS } from '../node/daemon/config/live.ts';
import { NODE_OPTIONS, type NodeOption } from '../node/daemon/config/options.ts';
import { plain, tableOf } from './rest/fields.ts';
import type { GeneratedPage } from './stage.ts';

const isLive = ({ key }: NodeOption): boolean => (LIVE_OPTIONS as readonly string[]).includes(key);

const HEAD = `# Node options

Each option is a flag of \`fsched start\`, a variable and a key of the [configuration file](/installation.md#configuration): \`--data-dir\`, \`FSCHED_DATA_DIR\`, \`"dataDir"\`. Flags override
variables, which override the file. SIGHUP applies the options marked **reload**; the others need a restart. See also [tuning](/tuning.md).`;

export const optionsPage = (): GeneratedPage => ({
  group: 'Operate',
  title: 'Options',
  page: 'options.md',
  text: `${HEAD}\n\n${tableOf(
    ['Flag', 'Default', 'Description'],
    NODE_OPTIONS.map((option) => [
      plain(`\`${option.flag} ${option.value}\``),
      plain(option.default ?? ''),
      `${plain(option.help)}${isLive(option) ? ' · **reload**' : ''}`,
    ]),
  )}\n`,
});
