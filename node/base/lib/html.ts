/**
 * Reads untrusted HTML in linear time. Only parse5's tokenizer runs, because building the tree of deeply nested
 * elements takes quadratic time. Pure.
 */
import { type Token, Tokenizer, TokenizerMode } from 'parse5';

export interface Tag {
  readonly name: string;
  readonly attributes: Readonly<Record<string, string | undefined>>;
}

export interface Html {
  /** The start tags, in their order. */
  readonly tags: readonly Tag[];
  /** The text outside scripts and style sheets, with a space for each tag and comment. */
  readonly text: string;
}

/** The elements whose content is not markup (HTML Standard, section 13.2.6.2). */
const TEXT_MODES = new Map<string, Tokenizer['state']>([
  ['script', TokenizerMode.SCRIPT_DATA],
  ['style', TokenizerMode.RAWTEXT],
  ['textarea', TokenizerMode.RCDATA],
  ['title', TokenizerMode.RCDATA],
]);

export function readHtml(source: string): Html {
  const tags: Tag[] = [];
  let text = '';
  let isCode = false;
  const onText = ({ chars }: Token.CharacterToken): void => {
    if (!isCode) text += chars;
  };
  const onMarkup = (): void => {
    isCode = false;
    text += ' ';
  };
  const onStartTag = ({ tagName: name, attrs }: Token.TagToken): void => {
    onMarkup();
    isCode = name === 'script' || name === 'style';
    tags.push({ name, attributes: Object.fromEntries(attrs.map((each) => [each.name, each.value])) });
    tokenizer.state = TEXT_MODES.get(name) ?? tokenizer.state;
  };
  const tokenizer = new Tokenizer(
    {},
    {
      onStartTag,
      onEndTag: onMarkup,
      onComment: onMarkup,
      onDoctype: onMarkup,
      onEof: onMarkup,
      onCharacter: onText,
      onNullCharacter: onText,
      onWhitespaceCharacter: onText,
    },
  );
  tokenizer.write(source, true);
  return { tags, text };
}
