/** What `Ref` and `Fn::GetAtt` give for parameters, pseudo parameters and resources. */
import { type Data, fieldOf, ProjectError } from '../reading/document.ts';
import type { Reading } from '../reading/reading.ts';
import type { Section } from '../reading/section.ts';

export interface Stack {
  /** Returns the template section that contains Parameters and Resources. */
  readonly template: () => Section;
  readonly name: () => string;
  readonly region: () => string | undefined;
  /** Template parameter values that `sam deploy` saved. They replace the parameters' defaults. */
  readonly saved?: ReadonlyMap<string, string>;
  /** Resolves references to the project's own functions. */
  readonly own: (id: string, attribute: string | undefined) => string | undefined;
}

/** The ARN that a function's own context reports. */
export const functionArn = (name: string): string => `arn:aws:lambda:local:000000000000:function:${name}`;

/** For each of these resource types, `Ref` returns the value of the listed property. */
const NAME_PROPERTIES: Readonly<Record<string, string>> = {
  'AWS::DynamoDB::Table': 'TableName',
  'AWS::DynamoDB::GlobalTable': 'TableName',
  'AWS::Serverless::SimpleTable': 'TableName',
  'AWS::S3::Bucket': 'BucketName',
  'AWS::Events::EventBus': 'Name',
  'AWS::Kinesis::Stream': 'Name',
  'AWS::SSM::Parameter': 'Name',
};

export function resolveReference(name: string, stack: Stack, reading: Reading): Data {
  if (name.startsWith('AWS::')) return pseudoParameter(name, stack, reading);
  const parameter = stack.template().get('Parameters').get(name);
  if (parameter.isSet) return parameterValue(name, parameter, stack.saved?.get(name));
  const [id = '', attribute] = name.split(/\.(.*)/);
  const known = reading.given(name) ?? stack.own(id, attribute);
  if (known !== undefined) return known;
  const resource = stack.template().get('Resources').get(id);
  const type = resource.get('Type').text();
  const property = attribute === undefined && fieldOf(NAME_PROPERTIES, type ?? '');
  const stated = typeof property === 'string' ? resource.get('Properties').get(property).text() : undefined;
  return (
    stated ?? reading.ask(name, type ? `${attribute ?? 'Ref'} of an ${type}` : 'not defined in the file')
  );
}

function pseudoParameter(name: string, stack: Stack, reading: Reading): Data {
  if (name === 'AWS::NoValue') return undefined;
  const given = reading.given(name);
  if (given !== undefined) return given;
  if (name === 'AWS::StackName') return stack.name();
  if (name === 'AWS::Region')
    return stack.region() ?? reading.ask(name, 'the AWS region; --region also sets it');
  if (name === 'AWS::Partition' || name === 'AWS::URLSuffix') {
    const [, prefix] = /^(cn|us-gov)-/.exec(stack.region() ?? '') ?? [];
    if (name === 'AWS::Partition') return prefix ? `aws-${prefix}` : 'aws';
    return prefix === 'cn' ? 'amazonaws.com.cn' : 'amazonaws.com';
  }
  if (name === 'AWS::StackId')
    return reading.ask(name, 'an ARN of the form arn:aws:cloudformation:REGION:ACCOUNT:stack/NAME/ID');
  return reading.ask(name, 'a value of the AWS account');
}

function parameterValue(name: string, parameter: Section, saved: string | undefined): Data {
  const { reading } = parameter;
  const type = parameter.get('Type').text() ?? 'String';
  if (!/^(?:String|Number|CommaDelimitedList|List<.+>|AWS::.+)$/.test(type))
    parameter.get('Type').refuse('expected String, Number, CommaDelimitedList, List<TYPE> or an AWS type');
  const secret = parameter.get('NoEcho').flag() ?? false;
  // For a Parameter Store type, the parameter's default is the name of a stored entry, not the entry's value.
  const isStored = type.startsWith('AWS::SSM::Parameter::Value');
  const own = reading.given(name);
  const fallback = isStored || own !== undefined ? undefined : (saved ?? parameter.get('Default').text());
  if (secret) reading.markSecret({ isDefault: fallback !== undefined });
  const value =
    own ??
    fallback ??
    reading.ask(name, isStored ? 'a value in Parameter Store' : describe(parameter), secret);
  const isListed = /List/.test(type);
  const values = isListed ? reading.settled(value).split(/\s*,\s*/) : [value];
  const allowed = isStored
    ? []
    : parameter
        .get('AllowedValues')
        .items()
        .map((item) => item.text());
  if (allowed.length > 0 && !reading.isPending(value) && !values.every((each) => allowed.includes(each)))
    throw new ProjectError(`the parameter ${name} must be one of ${allowed.join(', ')}`);
  if (type === 'Number' && !reading.isPending(value) && !Number.isFinite(Number.parseFloat(value)))
    throw new ProjectError(`the parameter ${name} must be a number`);
  return isListed ? values : value;
}

const describe = (parameter: Section): string =>
  parameter.get('Description').text()?.trim().split('\n')[0] || 'a parameter without a default';
