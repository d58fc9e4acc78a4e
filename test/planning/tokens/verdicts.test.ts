/** A deploy token's verdict for every agent call and every route of the Engine API. */
import { expect, test } from 'vitest';
import { matchRoute } from '../../../src/planning/tokens/routes.ts';
import { CALLS } from '../../../src/swarm-agent/protocol/calls.ts';
import { authorize } from '../../../src/swarm-agent/rpc/authorize.ts';

const ALLOWED_CALLS =
  'node.health node.cluster node.data node.data-reports cluster.nodes certs.list notes.read notes.write journal.begin journal.end volumes.pin node.conflicts node.proxy-probe node.task-listeners node.route-denials node.request node.observe'.split(
    ' ',
  );

test.each(Object.keys(CALLS))('agent call %s', (name) => {
  const call = () => authorize(name, { role: 'deployer', name: 'token.ci' }, 'call');
  if (ALLOWED_CALLS.includes(name)) expect(call()).toBe(name);
  else expect(call).toThrow(expect.objectContaining({ code: 'forbidden' }));
});

const denied = (prefix, names) => Object.fromEntries(names.split(' ').map((name) => [`${prefix}/${name}`, {}]));
const swarmObject = (kind) => ({
  [`/${kind}`]: { GET: 'list' },
  [`/${kind}/create`]: { POST: 'create', GET: 'inspect', DELETE: 'own' },
  [`/${kind}/x`]: { GET: 'inspect', DELETE: 'own' },
  [`/${kind}/x/update`]: kind === 'networks' ? {} : { POST: 'update' },
});

/** Each path with the rule for each method. A method that is not named is denied. With GET, `create` is a name. */
const ROUTES = {
  '/_ping': { GET: 'open', HEAD: 'open' },
  '/version': { GET: 'open' },
  ...denied('', 'info events auth system/df session grpc commit build build/prune build/cancel debug/vars'),
  ...denied('', 'swarm swarm/init swarm/join swarm/leave swarm/update swarm/unlockkey swarm/unlock'),
  '/nodes': { GET: 'open' },
  '/nodes/x': { GET: 'open' },
  '/nodes/x/update': {},
  ...swarmObject('services'),
  ...swarmObject('secrets'),
  ...swarmObject('configs'),
  ...swarmObject('networks'),
  '/services/x/logs': { GET: 'own' },
  '/networks/prune': { GET: 'inspect', DELETE: 'own' },
  ...denied('/networks/x', 'connect disconnect'),
  '/tasks': { GET: 'tasks' },
  ...denied('/tasks', 'x x/logs'),
  '/containers/x/json': { GET: 'container' },
  '/containers/x/logs': { GET: 'container' },
  ...denied('/containers', 'json create prune x'),
  ...denied('/containers/x', 'top changes export stats resize start stop restart kill update rename pause unpause'),
  ...denied('/containers/x', 'attach attach/ws wait archive exec checkpoints checkpoints/y'),
  ...denied('/exec/x', 'start resize json'),
  '/images/create?fromImage=web&tag=1': { POST: 'open' },
  '/images/registry.example:5000/web@sha256:ab/json': { GET: 'image' },
  '/distribution/library/web:1/json': { GET: 'open' },
  ...denied('/images', 'json search prune get load create create?fromSrc=- x x/history x/push x/tag x/get'),
  '/volumes': {},
  '/volumes/x': { GET: 'volume' },
  '/volumes/create': { GET: 'volume' },
  '/volumes/prune': { GET: 'volume' },
  '/plugins': {},
  ...denied('/plugins', 'privileges pull create x x/json x/enable x/disable x/upgrade x/push x/set'),
  // Routes and parameters of a later Docker, and other spellings.
  ...denied('', 'future services/x/future services?future=1 services/x/update?rollback=previous networks/x?verbose=1'),
  ...denied('', '/swarm services/../swarm services/%2e%2e images/../containers/json Services services/ v1.24/services'),
};

test.each(Object.entries(ROUTES))('Docker route %s', (path, verdicts) => {
  for (const version of ['', '/v1.45'])
    for (const method of ['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS', 'CONNECT'])
      expect(matchRoute(method, version + path)?.rule, `${method} ${version}${path}`).toBe(verdicts[method]);
});

test('sends Docker the ID that was judged', () => {
  expect(matchRoute('POST', '/v1.45/services/web/update?version=7').url('id1')).toBe(
    '/v1.45/services/id1/update?version=7',
  );
});
