/** Generates every mutant of a source file from its syntax tree. Strings, types and logging are not mutated. Pure. */
import { hash } from 'node:crypto';
import ts from 'typescript6';

export interface Mutant {
  /** The path of the source file, relative to the root of the repository. */
  readonly file: string;
  readonly line: number;
  /** The replaced range, in UTF-16 code units. */
  readonly start: number;
  readonly end: number;
  readonly original: string;
  readonly replacement: string;
  /** The simple statement or the condition that contains the range. */
  readonly context: string;
  /**
   * Identifies the mutant. It depends only on the structure of the enclosing declaration, so renames and edits
   * elsewhere do not change it.
   */
  readonly shape: string;
}

const OPERATORS: Readonly<Record<string, readonly string[]>> = {
  '===': ['!=='],
  '!==': ['==='],
  '<': ['<=', '>='],
  '<=': ['<', '>'],
  '>': ['>=', '<='],
  '>=': ['>', '<'],
  '+': ['-'],
  '-': ['+'],
  '*': ['/'],
  '/': ['*'],
  '%': ['*'],
  '&&': ['||'],
  '||': ['&&'],
  '??': ['&&'],
  '+=': ['-='],
  '-=': ['+='],
};
const OPPOSITES = [
  ['min', 'max'],
  ['floor', 'ceil'],
  ['some', 'every'],
  ['startsWith', 'endsWith'],
];
/** Methods whose call is replaced by its receiver. */
const REMOVABLE = ['filter', 'slice', 'sort', 'toSorted', 'reverse', 'toReversed', 'trim'];

const isLogging = (node: ts.Node): boolean =>
  ts.isExpressionStatement(node) &&
  ts.isCallExpression(node.expression) &&
  /logger\.\w+$/.test(node.expression.expression.getText());

function isCondition(node: ts.Node): boolean {
  const { parent } = node;
  if (ts.isIfStatement(parent)) return parent.expression === node;
  return ts.isConditionalExpression(parent) && parent.condition === node;
}

/**
 * Returns the literal that has no effect as an operand of the node's parent `&&` or `||`, or undefined for any other
 * parent.
 */
function neutralValue({ parent }: ts.Node): string | undefined {
  if (!ts.isBinaryExpression(parent)) return undefined;
  return { '&&': 'true', '||': 'false' }[parent.operatorToken.getText()];
}

function mutateCall({ expression: callee, arguments: args }: ts.CallExpression): string[] {
  if (!ts.isPropertyAccessExpression(callee)) return [];
  const receiver = callee.expression.getText();
  const method = callee.name.text;
  if (REMOVABLE.includes(method)) return [receiver];
  const opposite = OPPOSITES.find((pair) => pair.includes(method))?.find((name) => name !== method);
  if (opposite === undefined) return [];
  const dot = callee.questionDotToken ? '?.' : '.';
  return [`${receiver}${dot}${opposite}(${args.map((arg) => arg.getText()).join(', ')})`];
}

function mutateNode(node: ts.Node): string[] {
  if (node.kind === ts.SyntaxKind.TrueKeyword) return ['false'];
  if (node.kind === ts.SyntaxKind.FalseKeyword) return ['true'];
  if (ts.isExpressionStatement(node)) return node.getText().startsWith('super(') ? [] : [';'];
  if (ts.isCallExpression(node)) return mutateCall(node);
  if (ts.isPrefixUnaryExpression(node))
    return [ts.SyntaxKind.ExclamationToken, ts.SyntaxKind.MinusToken].includes(node.operator)
      ? [node.operand.getText()]
      : [];
  if (!ts.isBinaryExpression(node)) return [];
  const left = node.left.getText();
  const right = node.right.getText();
  return (OPERATORS[node.operatorToken.getText()] ?? []).map((operator) =>
    ['+=', '-='].includes(operator) ? `${left} ${operator} ${right}` : `((${left}) ${operator} (${right}))`,
  );
}

function replacementsOf(node: ts.Node): Set<string> {
  const neutral = ts.isExpression(node) ? neutralValue(node) : undefined;
  return new Set([
    ...mutateNode(node),
    ...(isCondition(node) ? ['true', 'false'] : []),
    ...(neutral === undefined ? [] : [neutral]),
  ]);
}

function kindsOf(node: ts.Node): number[] {
  const kinds: number[] = [node.kind];
  node.forEachChild((child) => void kinds.push(...kindsOf(child)));
  return kinds;
}

export function mutantsOf(file: string, source: string): Mutant[] {
  const tree = ts.createSourceFile(file, source, ts.ScriptTarget.Latest, true);
  const mutants: Mutant[] = [];
  const visit = (node: ts.Node, outer: { readonly digest: string; count: number }): void => {
    if (ts.isTypeNode(node) || ts.isImportDeclaration(node) || isLogging(node)) return;
    const isDeclaration = node.parent === tree || ts.isClassElement(node);
    const declaration = isDeclaration ? { digest: hash('sha256', kindsOf(node).join()), count: 0 } : outer;
    for (const replacement of replacementsOf(node)) {
      const start = node.getStart();
      const end = node.getEnd();
      const context =
        ts.findAncestor(
          node,
          (each) => ts.isStatement(each) || ts.isClassElement(each) || isCondition(each),
        ) ?? node;
      mutants.push({
        file,
        line: tree.getLineAndCharacterOfPosition(start).line + 1,
        start,
        end,
        original: node.getText(),
        replacement,
        context: context.getText(),
        shape: `${declaration.digest}:${declaration.count++}`,
      });
    }
    node.forEachChild((child) => visit(child, declaration));
  };
  tree.forEachChild((child) => visit(child, { digest: '', count: 0 }));
  return mutants;
}

/** Returns a uniform sample in source order. A mutant's rank depends only on the seed and the mutant's `shape`. */
export function sample(mutants: readonly Mutant[], seed: string, size: number): Mutant[] {
  const ranked = mutants.map((mutant) => ({ mutant, rank: hash('sha256', `${seed}:${mutant.shape}`) }));
  ranked.sort((a, b) => a.rank.localeCompare(b.rank));
  const drawn = new Set(ranked.slice(0, size).map(({ mutant }) => mutant));
  return mutants.filter((mutant) => drawn.has(mutant));
}
