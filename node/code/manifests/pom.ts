/** Reads what a Maven project declares in its own pom.xml. Parent projects are not followed. */
import { parseXml, XmlElement } from '@rgrove/parse-xml';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';

export interface Pom {
  readonly packaging: string;
  /** The artifact ids of the dependencies and plugins, including those of profiles. */
  readonly artifacts: readonly string[];
  readonly functionTarget: string | undefined;
}

const childrenOf = (parent: XmlElement | null | undefined): XmlElement[] =>
  parent?.children.filter((each) => each instanceof XmlElement) ?? [];
const childOf = (parent: XmlElement | null, name: string) =>
  childrenOf(parent).find((each) => each.name === name);

export function parsePom(text: string): Outcome<Pom, string> {
  try {
    // Maven also accepts HTML's entities.
    return succeed(pomOf(parseXml(text.trim(), { ignoreUndefinedEntities: true }).root));
  } catch (error) {
    return fail(`pom.xml cannot be parsed: ${(error as Error).message.split('\n', 1).join().slice(0, 200)}`);
  }
}

function pomOf(root: XmlElement | null): Pom {
  const properties = new Map(
    childrenOf(childOf(root, 'properties')).map((each) => [`\${${each.name}}`, each.text.trim()]),
  );
  const read = (element: XmlElement | undefined): string | undefined => {
    const text = childrenOf(element).length === 0 ? element?.text.trim() : undefined;
    return properties.get(text ?? '') ?? text;
  };
  const all = childrenOf(root);
  for (const element of all) for (const child of childrenOf(element)) all.push(child);
  return {
    packaging: read(childOf(root, 'packaging')) ?? 'jar',
    artifacts: all
      .filter(({ name }) => name === 'dependency' || name === 'plugin')
      .flatMap((each) => read(childOf(each, 'artifactId')) ?? []),
    functionTarget: read(all.find(({ name }) => name === 'functionTarget')),
  };
}
