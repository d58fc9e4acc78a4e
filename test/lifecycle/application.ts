/** The cluster and the application of every history. The simulator and the replay on real engines share them. */
import { migrationKeys } from './releases.ts';

export const STACK = 'shop';
export const HOST_PATH = '/srv/files';

/** The images on every node, with their `VOLUME` paths. */
export const IMAGES = { 'app:1': { volumes: [] }, 'app-with-volume:1': { volumes: ['/data'] } };

const named = (source, target = '/data') => ({ type: 'volume', source, target });

/** One service for each way to store data. Like a database, each one initializes an empty directory when it starts. */
export const SERVICES = {
  db: { volumes: [named('data')] },
  wiki: { volumes: [named('pages'), named('uploads', '/uploads')] },
  queue: { volumes: [{ type: 'volume', target: '/data' }] },
  search: { image: 'app-with-volume:1' },
  files: { volumes: [{ type: 'bind', source: HOST_PATH, target: '/data' }] },
  logs: { volumes: [named('logs')], mode: 'global' },
  web: {},
};

/** What the edit `mount` gives a service instead of its own data. */
const MOUNTS = {
  anonymous: SERVICES.queue,
  image: SERVICES.search,
  bind: SERVICES.files,
  directory: { volumes: [{ type: 'bind', source: './data', target: '/data' }] },
};

/** `edits` has the settings of each service in the file: `{ version, crashes, constraint, replicas, ... }`. */
export function composeFile(edits, { name: stack = STACK, keepsVolumes = false } = {}) {
  const services = Object.entries(edits).map(([name, edit]) => {
    const { version = 0, crashes, constraint, replicas, migration, autoscale, reservesMb, after } = edit;
    const labels = [
      ...Object.entries(autoscale ?? {}).map(([key, value]) => [`belt.autoscale.${key}`, String(value)]),
      ...Object.entries(edit.labels ?? {}),
    ];
    const { image = 'app:1', volumes: mounts = [], mode } = MOUNTS[edit.mount] ?? edit.mount ?? SERVICES[name];
    const volumes = mounts.map((one) =>
      edit.suffix && one.type === 'volume' && one.source ? { ...one, source: one.source + edit.suffix } : one,
    );
    const placement = { constraints: [`node.role==${edit.role ?? 'worker'}`, ...(constraint ? [constraint] : [])] };
    const environment = {
      VERSION: String(version),
      ...(crashes && { CRASH: '1' }),
      ...(after && { AFTER: after }),
      ...edit.environment,
    };
    return [
      edit.isRenamed ? `${name}-renamed` : name,
      {
        image,
        environment,
        ...(edit.domain && { labels: { 'belt.domain': edit.domain } }),
        ...(edit.hostPort && { ports: [{ target: 80, published: edit.hostPort, mode: 'host' }] }),
        ...(edit.stopSeconds && { stop_grace_period: `${edit.stopSeconds}s` }),
        volumes,
        deploy: {
          ...(mode ? { mode } : { replicas }),
          placement,
          ...(edit.order && { update_config: { order: edit.order }, rollback_config: { order: edit.order } }),
          ...(labels.length > 0 && { labels: Object.fromEntries(labels) }),
          ...(reservesMb && { resources: { reservations: { memory: String(reservesMb * 2 ** 20) } } }),
        },
        ...(after && { depends_on: { [after]: { condition: 'service_healthy' } } }),
        ...(migration && migrationKeys(migration, environment)),
      },
    ];
  });
  const mounts = services
    .flatMap(([name, { volumes }]) =>
      volumes.map((mount) => ({ ...mount, disk: edits[name.replace(/-renamed$/, '')].disk })),
    )
    .filter(({ type, source }) => type === 'volume' && source);
  return {
    name: stack,
    services: Object.fromEntries(services),
    volumes: Object.fromEntries(
      mounts.map(({ source, disk }) => [
        source,
        { ...(keepsVolumes && { name: `${STACK}_${source}` }), ...(disk && { labels: { 'belt.disk': `${disk}gb` } }) },
      ]),
    ),
  };
}

export const clusterFile = ({
  managers,
  driver = 'docker',
  workers = 3,
  regions = ['a'],
  zones = regions,
  size = '1gb',
  managerSize = '1gb',
  moveVolumes = false,
  autoscale,
  names = 9,
  limit,
  prepare,
  packages,
  ownServer,
  more = '',
}) => `cluster: life${managers}${driver === 'docker' ? '' : driver}
driver: ${driver}
${driver === 'azure' ? 'image: Debian:debian-13:13-gen2:latest\nallow_from: [anywhere]' : 'image: debian-13-docker'}
${prepare ? 'prepare: true\n' : ''}${ownServer ? `generic: { hosts: [{ name: ${ownServer}, address: 10.0.0.1 }] }\npeered_networks: [bridge+other]\nnetwork: private\n` : ''}groups:
  managers: { role: manager, topology: ${managers}/${regions.length}, regions: [${ownServer ? regions.with(1, "'generic:b'") : regions}], size: ${ownServer ? `['${driver}:${managerSize}', 'generic:any']` : managerSize}, names: 'mg[0:9]' }
  workers:
    { ${autoscale ? `autoscale: ${JSON.stringify(autoscale)}` : `count: ${workers}`}, regions: [${zones}], size: ${size}, names: 'node[1:${names}]', move_volumes: ${moveVolumes}, ${packages ? `packages: [${packages}], ` : ''}update: { healthy_for: 1s } }
${limit ? `limits: { machines: ${limit} }\n` : ''}${more}`;
