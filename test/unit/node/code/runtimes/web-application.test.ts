import assert from 'node:assert/strict';
import { test } from 'node:test';
import { exportsWebApplication } from '../../../../../node/code/runtimes/javascript/web-application.ts';

const APPLICATIONS = [
  'const app = express();\napp.use(routes);\nmodule.exports = app;',
  'const app: express.Application = express()\nexport default app\n',
  'var app = module.exports = express();',
  'export default express().use(routes);',
  'const $app = express(); export { $app as default };',
  'exports.default = void 0;\nconst app = (0, express_1.default)();\nexports.default = app;',
  "const app = require('express')();\napp.get('/', home);\nmodule.exports = app;",
  'const server = createApp();\nserver\n  .listen(process.env.PORT);\nexport default server;',
  'const app = new Koa();\nexport default app;',
  'module.exports = (req, res) => res.end();',
  'export default async function serve(request: Request, response: Response) {}',
  'function listener(_req, res) {}\nmodule.exports = listener;',
  'module.exports = async function (fastify, opts) {};',
];

const HANDLERS = [
  'export default async (event) => 1;',
  "const async = require('async');\nexport default async event => async.all(event, check);",
  'export default function main(event) {}',
  'export default (request, context) => request.body;',
  'module.exports = function (input) { return input; };',
  'export default app => app.get("name");',
  "const app = express();\napp.get('/', home);\napp.listen(3000);\nexport default serverless(app);",
  'const app = express();\nconst proxy = serverless(app);\nmodule.exports = proxy;',
  'let app = express();\napp = serverless(app);\nmodule.exports = app;',
  "let app = express();\napp.get('/', home);\napp = serverless(app);\nmodule.exports = app;",
  'const app = express();\nmodule.exports = app;\nmodule.exports = serverless(app);',
  'const main = middy(work);\nmain.use(parser());\nexport default main;',
  'const app = async (input) => other.app.listen(input);\nexport default app;',
  "// const app = express();\nconst app = () => 'app.listen(1)';\nexport default app;",
  'module.exports = new ApolloServer({ typeDefs }).createHandler();',
  'const worker = new Worker();\nexport default worker.run;',
  "module.exports = require('./main');",
  '',
];

test('a default export is a web application only if its file shows that', () => {
  for (const text of APPLICATIONS) assert.equal(exportsWebApplication(text), true, text);
  for (const text of HANDLERS) assert.equal(exportsWebApplication(text), false, text);
});
