/** A Compose setting that protects or mounts something is converted or refused. */
import { expect, test } from 'vitest';

import { engineFindings } from '../../../src/planning/stacks/immutable.ts';
import { completeSpec } from '../../../src/planning/stacks/specification.ts';
import { refuseImageVolumesFrom } from '../../../src/planning/stacks/volumes-from.ts';
import { liveService } from './live.ts';
import { convert } from './project.ts';

const named = (source, target = `/${source}`) => ({ type: 'volume', source, target });
const privilegesOf = (service) => completeSpec(liveService('web').Spec, service).TaskTemplate.ContainerSpec.Privileges;

test.each(['no-new-privileges', 'no-new-privileges:true', 'no-new-privileges=true'])('%s reaches Swarm', (option) => {
  const { file, web, warnings } = convert({ security_opt: [option], pre_start: [{ command: ['migrate'] }] });

  expect(warnings).toEqual([]);
  expect([web, file.services['web-pre-start-1']].map(privilegesOf)).toEqual([
    { NoNewPrivileges: true },
    { NoNewPrivileges: true },
  ]);
});

test('no-new-privileges is refused with an engine that would drop it', () => {
  const { file } = convert({ security_opt: ['no-new-privileges'] });
  const refusalsOn = (engineVersion) => engineFindings(file, [{ hostname: 'node1', engineVersion }]).refusals;

  expect(refusalsOn('20.10.24+dfsg1')).toEqual([expect.stringContaining('security_opt requires Docker Engine 25.0')]);
  expect(refusalsOn('26.1.5+dfsg1')).toEqual([]);
});

test('values that Swarm has anyway pass without a word', () => {
  const service = { security_opt: ['no-new-privileges:false'], runtime: 'runc', ipc: 'private', use_api_socket: false };
  const { web, warnings, refusals } = convert({ ...service, pull_policy: 'always' });
  expect([privilegesOf(web), warnings, refusals]).toEqual([undefined, [], []]);
});

test.each([
  ['seccomp=strict.json', { security_opt: ['seccomp=strict.json'] }],
  ['apparmor:strict', { security_opt: ['apparmor:strict'] }],
  ['label=type:strict_t', { security_opt: ['label=type:strict_t'] }],
  ['runtime: runsc', { runtime: 'runsc' }],
  ['ipc: none', { ipc: 'none' }],
  ['ipc: service:db', { ipc: 'service:db' }],
  ['cgroup: private', { cgroup: 'private' }],
  ['memswap_limit', { memswap_limit: '1024' }],
  ['cpu_quota', { cpu_quota: 50_000 }],
  ['cpuset', { cpuset: '0' }],
  ['storage_opt', { storage_opt: { size: '1G' } }],
  ['size=10%', { tmpfs: ['/run:size=10%'] }],
  ['uid=1000', { tmpfs: ['/run:uid=1000,mode=0700'] }],
  ['devices', { devices: [{ source: '/dev/fuse' }] }],
  ['reservations.devices', { deploy: { resources: { reservations: { devices: [{}] } } } }],
  ['use_api_socket', { use_api_socket: true }],
  ['pre_stop', { pre_stop: [{ command: ['flush'] }] }],
  ['empty entrypoint', { entrypoint: [] }],
  ['network_mode isolated', { network_mode: 'isolated' }],
  ['bind.recursive', { volumes: [{ type: 'bind', source: '/srv', target: '/s', bind: { recursive: 'disabled' } }] }],
  ['only internal', { ports: [{ target: 80 }], networks: { own: null } }, { networks: { own: { internal: true } } }],
  ['enable_icc', {}, { networks: { default: { driver_opts: { 'com.docker.network.bridge.enable_icc': 'false' } } } }],
])('refuses %s', (cause, service, top = {}) => {
  expect(convert(service, top).refusals).toEqual([expect.stringContaining(cause)]);
});

test('a mount hides the files of a project directory below it', () => {
  const volumes = [
    { type: 'bind', source: '/project/site', target: '/www', read_only: true },
    { type: 'tmpfs', target: '/www/private' },
  ];
  const { web } = convert({ volumes }, {}, { '/project/site/index': '1', '/project/site/private/key': '2' });
  expect(web.configs.map(({ target }) => target)).toEqual(['/www/index']);
});

function withDonors(web, donors) {
  const services = Object.entries({ web, ...donors }).map(([name, service]) => [name, { image: 'a', ...service }]);
  return convert({}, { services: Object.fromEntries(services) });
}

test('volumes_from inherits mounts through other services, and keeps its own', () => {
  const { web, warnings, refusals } = withDonors(
    { volumes_from: ['db:ro'], volumes: [named('own', '/cache')] },
    { db: { volumes_from: ['store'], volumes: [named('data'), named('cache')] }, store: { volumes: [named('files')] } },
  );

  expect([warnings, refusals]).toEqual([[], []]);
  expect(web.volumes).toEqual([
    named('own', '/cache'),
    { ...named('data'), read_only: true },
    { ...named('files'), read_only: true },
  ]);
});

test.each([
  ['not another service', 'container:db', { volumes: [named('data')] }],
  ['mounts nothing', 'db', {}],
  ['/data is anonymous', 'db', { volumes: [{ type: 'volume', target: '/data' }] }],
])('volumes_from is refused with "%s"', (cause, donor, db) => {
  expect(withDonors({ volumes_from: [donor] }, { db }).refusals).toEqual([expect.stringContaining(cause)]);
});

test("volumes_from is refused for a volume that only the donor's image declares", () => {
  const { file } = withDonors({ volumes_from: ['db'] }, { db: { volumes: [named('data')] } });
  expect(() => refuseImageVolumesFrom(file, new Map([['db', ['/var/lib/db']]]))).toThrow('/var/lib/db');
  expect(() => refuseImageVolumesFrom(file, new Map([['db', []]]))).not.toThrow();
});
