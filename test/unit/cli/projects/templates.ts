/** Builds CloudFormation templates as data. */
import { planOf, read } from './read.ts';

export const resource = (type: string, Properties: object = {}, rest: object = {}) => ({
  Type: type.includes('::') && !type.startsWith('Custom') ? `AWS::${type}` : type,
  Properties,
  ...rest,
});

export const lambda = (properties: object = {}, rest: object = {}) =>
  resource(
    'Lambda::Function',
    { Handler: 'index.handler', Runtime: 'python3.13', Code: { ZipFile: 'pass' }, ...properties },
    rest,
  );

export const samFunction = (properties: object = {}, rest: object = {}) =>
  resource('Serverless::Function', { Handler: 'app.handler', Runtime: 'python3.13', ...properties }, rest);

export const ref = (id: string) => ({ Ref: id });
export const arn = (id: string) => ({ 'Fn::GetAtt': [id, 'Arn'] });

/** API Gateway's URI for a function, with the region and the partition left to AWS. */
export const uri = (name: string) => ({
  'Fn::Sub': `arn:\${AWS::Partition}:apigateway:\${AWS::Region}:lambda:path/2015-03-31/functions/\${${name}}/invocations`,
});

export const NEVER = { Conditions: { Never: { 'Fn::Equals': ['a', 'b'] } } };

export const template = (Resources: object, rest: object = {}): string =>
  JSON.stringify({ Resources, ...rest });

/** Each route as "METHOD PATH FUNCTION ACCESS PAYLOAD". */
export const routesOf = (...given: Parameters<typeof planOf>): string[] =>
  planOf(...given).http?.routes.map((each) =>
    [each.method, each.path, each.functionName, each.access, each.payload].join(' '),
  ) ?? [];

export const listedIn = (...given: Parameters<typeof read>): string[] =>
  read(...given)
    .findings.map(({ path }) => path)
    .sort();
