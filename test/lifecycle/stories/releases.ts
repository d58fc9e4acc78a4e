/** Stories about a stack's variables, and about releases that rename a service or move a name. */
import {
  byBob,
  CREATE,
  DEPLOY,
  edit,
  HEALTHY,
  ok,
  powerOff,
  refused,
  run,
  setUp,
  start,
  WRITE,
  wait,
} from './steps.ts';
import { PIPELINE } from '../tokens.ts';

const ENV = 'stack env --stack shop';
const killedAt = (belt, change) => ({ belt, during: { change, step: { do: 'kill' } }, isSetup: true });

const SITE = setUp(edit('web', { domain: 'shop.example.test' }), edit('db'), DEPLOY);
const ERRORS = { environment: { STATUS: '500' } };
const NO_ERRORS = { environment: {} };

export const RELEASE_STORIES = {
  'a release that breaks a healthy URL fails, unless the outage is intended': [
    SITE,
    edit('web', ERRORS),
    run(DEPLOY, 1, 'was healthy before this release.*status 500', 'Rolled back to release 1'),
    ok(`${DEPLOY} --allow-outage`, 'warning: .*status 500'),
    edit('web', { version: 1 }),
    ok(DEPLOY, 'warning: .*status 500'),
  ],
  'a release that breaks a healthy URL stays if a rollback may not help': [
    SITE,
    edit('db', ERRORS),
    run(DEPLOY, 1, 'did not change web', 'belt stack rollback shop 1'),
    ok('stack rollback shop 1', '!status 500'),
    edit('db', NO_ERRORS),
    edit('web', { ...ERRORS, migration: { seconds: 30 } }),
    run(DEPLOY, 1, 'ran migration', 'a rollback does not undo it', 'belt stack rollback shop 3'),
  ],
  'a release that breaks a healthy URL also fails in a rerun, and for a token': [
    SITE,
    edit('web', ERRORS),
    [4, 5, 6].flatMap((change) =>
      setUp(killedAt(DEPLOY, change), wait(60), byBob(run(DEPLOY, 1, 'Rolled back to release 1'))),
    ),
    setUp({ do: 'issue-token' }),
    { ...run(DEPLOY, 1, 'was healthy before', 'Rolled back to release 1'), by: PIPELINE },
  ],
  'a release that stayed live with a broken URL fails again in a retry': [
    SITE,
    setUp({ do: 'issue-token' }, edit('db', ERRORS), run(DEPLOY, 1, 'was healthy before')),
    run(DEPLOY, 1, 'was healthy before', 'belt stack rollback shop 1'),
    setUp({ ...run(DEPLOY, 1, 'was healthy before'), by: PIPELINE }),
    setUp(`${DEPLOY} --allow-outage`, ok(DEPLOY, 'up to date')),
    setUp(edit('db', NO_ERRORS), DEPLOY, edit('web', { ...ERRORS, migration: { seconds: 2 } })),
    setUp(run(DEPLOY, 1, 'ran migration'), run(DEPLOY, 1, 'was healthy before', '!Rolled back')),
  ],
  'a name does not move to a service that listens on another port': [
    SITE,
    edit('web', { isRenamed: true, environment: { LISTEN: '3000' } }),
    run(DEPLOY, 1, 'it listens on port 3000', 'Rolled back to release 1'),
    edit('web', { environment: { LISTEN: '80' } }),
    ok(DEPLOY, 'moves to web-renamed:80'),
  ],
  'a task that has lost its network is not blamed on its port': [
    SITE,
    edit('web', { environment: { LISTEN: '80', DISCONNECTED: '1', STATUS: '502' } }),
    run(DEPLOY, 1, "no address on the proxy's network", 'belt service restart shop_web', '!Check the port'),
  ],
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
  'searches and a detach cover the logs of every key': [
    setUp({ do: 'store-logs' }),
    start('db'),
    setUp(wait(70), { do: 'rotate-log-key', service: 'db' }, { do: 'rotate-log-key', service: 'db' }),
    setUp({ do: 'search-logs', service: 'db' }, { do: 'search-logs', service: 'db', isOffline: true }),
    setUp(ok('service logs shop_db --since 1d --from s3://backups/logs', 'line-')),
    setUp(ok('cluster detach', 'key of the stored logs is now in'), { do: 'expect-log-key' }),
  ],
  'destroy refuses data without a backup': [
    start('db'),
    refused('destroy', 5, 'only copy of volume shop_data', '--allow-data-loss'),
    setUp(CREATE),
    refused('destroy --backups remove', 5, 'only copy of volume shop_data'),
    ok('destroy --dry-run', 'writes since these backups will be lost: volume shop_data on node1'),
  ],
  'stack rm refuses a typo, and can be rerun': [
    start('web'),
    refused('stack rm shpo', 1, 'Did you mean shop'),
    setUp('stack rm shop', 'stack rm shop'),
  ],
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
    refused(DEPLOY, 2, 'Did you mean belt.domain'),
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
