/** Stories about a stack's variables, and about releases that rename a service or move a name. */
import { byBob, DEPLOY, edit, HEALTHY, ok, powerOff, refused, run, setUp, start, WRITE } from './steps.ts';

const ENV = 'stack env --stack shop';
const killedAt = (belt, change) => ({ belt, during: { change, step: { do: 'kill' } }, isSetup: true });

export const RELEASE_STORIES = {
  'stored variables survive a killed change, and the removal of their stack': [
    start('web'),
    ok(`${ENV} set A=0 B=kept`, 'Added: A, B'),
    [1, 2, 3, 4].flatMap((change) => [
      killedAt(`${ENV} set A=${change}`, change),
      ...setUp(ok(`${ENV} ls --show-values`, 'kept'), `${ENV} set A=${change}`),
    ]),
    ok('stack rm shop'),
    byBob(ok(`${ENV} ls --show-values`, '4', 'kept')),
    ok('cluster detach --dry-run', 'variables of stack shop will be saved'),
    ok(`${ENV} unset A B`, 'reads? the local .env'),
  ],
  ...Object.fromEntries(
    ['cluster detach', 'cluster rm life1'].map((belt) => [
      `${belt} keeps the key of the stored logs`,
      [setUp({ do: 'store-logs' }), ok(belt, 'key of the stored logs is now in'), { do: 'expect-log-key' }],
    ]),
  ),
  'cluster rm reports a log key that it cannot read': [
    setUp({ do: 'store-logs' }, powerOff('mg0')),
    ok('cluster rm life1 --force', 'their key was not saved'),
  ],
  'a renamed service stops before its successor starts on the data': [
    start('db', 'web'),
    edit('db', { isRenamed: true, crashes: true }),
    run(DEPLOY, 1, 'First, stop'),
    edit('db', { isRenamed: false, crashes: false }),
    HEALTHY,
    WRITE,
    edit('db', { isRenamed: true }),
    ok(DEPLOY, 'First, stop'),
    ok('stack rollback shop --healthy-for 2s', 'First, stop'),
    edit('db', { isRenamed: false }),
    HEALTHY,
  ],
  'a mistyped label does not remove a route, and a plan names each URL': [
    setUp(edit('web', { domain: 'shop.example.test' }), edit('db'), DEPLOY),
    edit('web', { domain: undefined, labels: { 'belt.domains': 'shop.example.test' } }),
    refused(DEPLOY, 2, 'would lose belt.domain'),
    edit('web', { labels: undefined }),
    edit('db', { domain: 'shop.example.test:81' }),
    ok(DEPLOY, 'https://shop.example.test moves to db:81', '2 services running, but 1 URL has a problem'),
    edit('db', { domain: undefined }),
    ok(DEPLOY, 'https://shop.example.test stops'),
  ],
  'the proxy keeps running if its registry refuses, and only a routed name is renewed': [
    refused('proxy update', 5, 'not installed'),
    edit('web', { domain: 'shop.example.test', labels: { 'belt.domain.redirect': 'www.example.test' } }),
    ok(DEPLOY, 'URL https://www.example.test redirects to https://shop.example.test'),
    ok('proxy update --dry-run'),
    run('proxy update', 1, 'Failed to look up image.*Nothing was changed'),
    ok('domain renew WWW.example.test --dry-run', 'order a certificate for www.example.test'),
    refused('domain renew other.example.test', 5, 'No service has'),
    ok('domain ls', 'https://www.example.test'),
  ],
};
