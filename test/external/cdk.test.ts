/** An application of the real CDK, which is installed from npm, is synthesized, deployed and called. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';
import { requestUrl } from '../support/lambda/url-request.ts';
import { output } from '../support/projects.ts';

const APP = `
const cdk = require('aws-cdk-lib');
const { aws_apigateway: rest, aws_apigatewayv2: http, aws_events: events, aws_lambda: lambda } = cdk;
const app = new cdk.App({ outdir: 'cdk.out' });
const stack = new cdk.Stack(app, 'Store', { env: { account: '111122223333', region: 'eu-west-1' } });
const bucket = new cdk.aws_s3.Bucket(stack, 'Files', { autoDeleteObjects: true, removalPolicy: 'destroy' });
const fn = new lambda.Function(stack, 'Items', {
  runtime: lambda.Runtime.PYTHON_3_13,
  handler: 'app.handler',
  code: lambda.Code.fromAsset('src'),
  layers: [new lambda.LayerVersion(stack, 'Shared', { code: lambda.Code.fromAsset('layer') })],
  environment: { BUCKET: bucket.bucketName },
});
fn.addEventSource(new cdk.aws_lambda_event_sources.S3EventSource(bucket, { events: ['s3:ObjectCreated:*'] }));
const live = fn.addAlias('live');
live.addFunctionUrl({ authType: lambda.FunctionUrlAuthType.NONE });
const api = new rest.RestApi(stack, 'Rest', {
  defaultCorsPreflightOptions: { allowOrigins: ['https://a.example', 'https://b.example'] },
  deployOptions: { stageName: 'v1', variables: { colour: 'red' } },
});
const item = api.root.addResource('items').addResource('{id}');
item.addMethod('GET', new rest.LambdaIntegration(live));
item.addMethod('DELETE', new rest.LambdaIntegration(fn), { authorizationType: rest.AuthorizationType.IAM });
new http.HttpApi(stack, 'Http').addRoutes({
  path: '/new',
  integration: new cdk.aws_apigatewayv2_integrations.HttpLambdaIntegration('New', fn),
});
new events.Rule(stack, 'Nightly', {
  schedule: events.Schedule.cron({ minute: '30', hour: '2' }),
  targets: [new cdk.aws_events_targets.LambdaFunction(fn, { event: events.RuleTargetInput.fromObject({ full: true }) })],
});
app.synth();
`;

const HANDLER = `import json, os, shared
def handler(event, context):
    body = [shared.TEXT, os.environ["BUCKET"], os.environ["AWS_REGION"], event.get("version"), event.get("stageVariables")]
    return {"statusCode": 200, "body": json.dumps(body + [context.invoked_function_arn.endswith(":live")])}
`;

test('cdk.out deploys with its layer, alias, URL, routes and schedule', async () => {
  await using cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
  using user = new FunctionUser(await cluster.master());
  user.write({
    'package.json': '{}',
    'app.js': APP,
    'src/app.py': HANDLER,
    'layer/python/shared.py': 'TEXT = "hello"',
  });
  await output(user.directory, [
    'npm',
    'install',
    '--no-audit',
    '--no-fund',
    'aws-cdk-lib@2',
    'constructs@10',
  ]);
  await output(user.directory, [process.execPath, 'app.js'], { AWS_EC2_METADATA_DISABLED: 'true' });

  const deploy = ['deploy', join(user.directory, 'cdk.out'), '--runtime', 'python'];
  const [, bucket] = /--param (Files\w+)=VALUE/.exec(await user.fails(2, ...deploy)) ?? assert.fail();
  const { name, url, functions } = await user.json(...deploy, '--param', `${bucket}=files`);
  assert.deepEqual([name, functions.length], ['store', 1]);

  const common = ['hello', 'files', 'eu-west-1'];
  const variables = { colour: 'red' };
  assert.deepEqual((await requestUrl(`${url}/items/7`)).json(), [...common, null, variables, true]);
  assert.deepEqual((await requestUrl(`${url}/new`)).json().slice(0, 4), [...common, '2.0']);
  assert.deepEqual((await requestUrl(functions[0].function_url)).json(), [...common, '2.0', null, true]);
  assert.equal((await requestUrl(`${url}/items/7`, {}, undefined, 'DELETE')).status, 401);
  const asked = { origin: 'https://b.example', 'access-control-request-method': 'GET' };
  const { headers } = await requestUrl(`${url}/items/7`, asked, undefined, 'OPTIONS');
  assert.equal(headers['access-control-allow-origin'], 'https://b.example');
  const { schedules } = (await user.node.get('/schedules')).json;
  assert.deepEqual(
    schedules.map(({ cron, parameters }: Record<string, unknown>) => [cron, parameters]),
    [['30 2 * * *', { full: true }]],
  );
});
