/** Converts one Compose service to Swarm's spelling, and names what Swarm cannot do. Pure. */
import {
  type ComposeProject,
  type ComposeService,
  type Deploy,
  EXTENSION,
  type Extras,
  imageOf,
  type Need,
  unescaped,
  type Findings,
  type Mount,
  mapValues,
  pick,
  type Reference,
  type StackService,
} from './compose.ts';
import { keysOf } from './settings.ts';
import { isCronjob, SCHEDULE_LABEL } from '../docker/jobs.ts';
import { backupLabels } from './convert-labels.ts';
import { confinementOf } from './confinement.ts';
import { donorsOf } from './volumes-from.ts';

const RESTART: Readonly<Record<string, string>> = { no: 'none', 'on-failure': 'on-failure' };
const CONDITIONS: Readonly<Record<string, Need>> = {
  service_healthy: 'healthy',
  service_completed_successfully: 'completed',
};
/** The options of `tmpfs` that are converted, or that Docker sets anyway. */
const TMPFS_OPTION = /^(size=\d+[kmg]?|mode=[0-7]+|r[ow]|noexec|nosuid|nodev|)$/i;
/** The options that only lift a restriction, or concern access times. Any other one may be a limit. */
const DROPPED_TMPFS_OPTION = /^(exec|suid|dev|[ug]id=0+|(no|rel|strict|nodir)?atime|defaults)$/;
const ANY_ADDRESS = ['', '0.0.0.0', '::'];

const tmpfsOptions = (entry: string): string[] => entry.split(':')[1]?.split(',') ?? [];
const isEmptyList = (value: unknown): boolean => Array.isArray(value) && value.length === 0;
const hasCommand = ({ command }: ComposeService): boolean => Array.isArray(command) && command.length > 0;

/** The values that Swarm ignores, of keys that it otherwise supports. */
export function ignoredValues(service: ComposeService): string[] {
  const isIgnored = {
    'tmpfs options other than size, mode and ro': service.tmpfs
      .flatMap(tmpfsOptions)
      .some((one) => !TMPFS_OPTION.test(one)),
    'ports on the host network':
      service['network_mode'] === 'host' && service.ports.some(({ mode }) => mode !== 'host'),
    'aliases in links': [service['links'] ?? []].flat().some((link) => new Set(String(link).split(':')).size > 1),
  };
  return [...confinementOf(service).ignored, ...Object.entries(isIgnored).flatMap(([what, is]) => (is ? what : []))];
}

/** The values that Swarm cannot apply, and without which the service would be exposed or run another program. */
function refuseValues(name: string, service: ComposeService, { refusals }: Findings): void {
  const mode = service['network_mode'] ?? 'host';
  if (mode !== 'host' && mode !== 'default') {
    const remedy = mode === 'bridge' ? 'Remove it, or use a network of its own.' : 'Use a network with internal: true.';
    refusals.push(
      `Service ${name} has network_mode ${mode}, but Swarm would connect it to the default network and the internet. ${remedy}`,
    );
  }
  if (isEmptyList(service['entrypoint']) && !hasCommand(service))
    refusals.push(`Service ${name} has an empty entrypoint, but Swarm would run the image's. Add a command.`);

  const { refused } = confinementOf(service);
  const tmpfs = service.tmpfs
    .filter((entry) => tmpfsOptions(entry).some((one) => !TMPFS_OPTION.test(one) && !DROPPED_TMPFS_OPTION.test(one)))
    .map((entry) => `tmpfs: ${entry}`);
  for (const setting of new Set([...refused, ...tmpfs]))
    refusals.push(`Service ${name} has ${setting}, which Swarm cannot apply. Remove it to deploy without it.`);
}

/** `service` has passed `screen()`. */
export function convertService(
  project: ComposeProject,
  name: string,
  service: ComposeService,
  findings: Findings,
): StackService {
  const usesHost = service['network_mode'] === 'host';
  refuseValues(name, service, findings);
  const volumesFrom = donorsOf(service).map((donor) => donor.name);
  const role = roleOf(project, name, service, findings);
  const needs = mapValues(service.depends_on, ({ condition = '' }) => CONDITIONS[condition] ?? 'started');
  const environment = Object.entries(service.environment).filter(([, value]) => value !== null);
  return {
    ...pick(service, keysOf('services', 'kept')),
    [EXTENSION]: {
      needs,
      extras: extrasOf(service),
      ...(role !== null && { role }),
      ...(volumesFrom.length > 0 && { volumesFrom }),
    },
    image: imageOf(project, name),
    ...(service['ulimits'] != null && {
      // Compose's JSON omits zeros.
      ulimits: mapValues(service['ulimits'] as Record<string, object | number>, (limit) =>
        typeof limit === 'object' ? { soft: 0, hard: 0, ...limit } : limit,
      ),
    }),
    ...(environment.length > 0 && { environment: Object.fromEntries(environment) }),
    ...(service.healthcheck && { healthcheck: pick(service.healthcheck, keysOf('services.healthcheck', 'kept')) }),
    ...(Array.isArray(service['extra_hosts']) && {
      extra_hosts: service['extra_hosts'].map((host) => String(host).replace('=', ':')),
    }),
    labels: service.labels,
    deploy: convertDeploy(name, service, role, findings),
    networks: usesHost ? { host: {} } : convertNetworks(service),
    ports: convertPorts(project, name, service, findings),
    volumes: [...service.volumes.flatMap((mount) => convertMount(name, mount, findings)), ...memoryMounts(service)],
    configs: service.configs.map(convertReference),
    secrets: service.secrets.map(convertReference),
  };
}

function extrasOf(service: ComposeService): Extras {
  const memory = service.tmpfs.map((entry) => [unescaped(entry.replace(/:.*/, '')), tmpfsOptions(entry)] as const);
  const byTarget = (read: (mount: Mount) => unknown): (readonly [string, unknown])[] =>
    service.volumes.flatMap((mount) => (read(mount) ? [[unescaped(mount.target), read(mount)] as const] : []));
  const modes = memory.flatMap(([target, options]) =>
    options
      .filter((one) => /^mode=[0-7]+$/.test(one))
      .map((one) => [target, Number.parseInt(one.slice(5), 8)] as const),
  );
  const all = {
    ...pick(service, keysOf('services', 'extra')),
    entrypoint: isEmptyList(service['entrypoint']) && hasCommand(service),
    security_opt: confinementOf(service).noNewPrivileges,
    tmpfs: memory.filter(([, options]) => options.includes('ro')).map(([target]) => target),
    'healthcheck.start_interval': service.healthcheck?.['start_interval'],
    'volumes.tmpfs.mode': Object.fromEntries([...modes, ...byTarget(({ tmpfs }) => tmpfs?.['mode'])]),
    'volumes.volume.subpath': Object.fromEntries(byTarget(({ volume }) => volume?.['subpath'])),
  };
  return Object.fromEntries(
    Object.entries(all).filter(([, value]) => value && (typeof value !== 'object' || Object.keys(value).length > 0)),
  );
}

const scheduleOf = ({ labels, deploy }: ComposeService): string | undefined =>
  deploy.labels[SCHEDULE_LABEL] ?? labels[SCHEDULE_LABEL];

type Role = 'migration' | 'scheduled' | null;

function roleOf(project: ComposeProject, name: string, service: ComposeService, findings: Findings): Role {
  // Compose waits for such a service to exit, so it is meant to run once.
  const isAwaited = Object.values(project.services).some(
    (other) => other.depends_on[name]?.condition === 'service_completed_successfully',
  );
  if (scheduleOf(service) === undefined) return isAwaited ? 'migration' : null;
  if (isCronjob(service.deploy.labels)) {
    findings.refusals.push(`Service ${name} has ${SCHEDULE_LABEL}, but swarm-cronjob runs it. Remove one schedule.`);
    return null;
  }
  const { mode = '', replicas = service['scale'] ?? 1 } = service.deploy;
  const refuse = (why: string): void => void findings.refusals.push(`Service ${name} has ${SCHEDULE_LABEL}${why}`);
  if (mode.startsWith('global'))
    refuse(
      ` and deploy.mode: ${mode}, but a scheduled job runs on one node. Remove deploy.mode, or define a service with a constraint for each node.`,
    );
  if (Number(replicas) > 1)
    refuse(` and ${replicas} replicas, but a scheduled job runs as one task. Remove deploy.replicas or scale.`);
  if (isAwaited) refuse(', so no other service can wait for it to complete. Remove it from depends_on.');
  if (Number(replicas) === 0)
    findings.warnings.push(
      `Service ${name} runs on its schedule although it has 0 replicas. To stop the runs, remove the service from the file.`,
    );
  return 'scheduled';
}

function convertDeploy(name: string, service: ComposeService, role: Role, { warnings, refusals }: Findings): Deploy {
  const { update_config: update, rollback_config: rollback, ...others } = service.deploy;
  const isJob = role === 'scheduled' || (others.mode?.endsWith('-job') ?? role !== null);
  if (isJob && (update ?? rollback) != null)
    warnings.push(`Service ${name}: Swarm ignores deploy.update_config and deploy.rollback_config of a job`);
  if (role === 'scheduled' && ((service['restart'] ?? 'no') !== 'no' || others['restart_policy'] != null))
    warnings.push(`Service ${name}: belt ignores the restart policy, because a scheduled job runs once per due time`);

  // A job keeps its definition, because a change would run it again.
  const labels = { ...backupLabels(service.labels), ...others.labels };
  for (const key of Object.keys(labels))
    if (isJob && !Object.hasOwn(others.labels, key))
      refusals.push(`Service ${name}: Cannot apply ${key} in the labels of a job. Move it to deploy.labels.`);

  const deploy: Deploy = isJob ? others : { ...service.deploy, labels };
  const [restart = '', attempts] = String(service['restart'] ?? '').split(':');
  const policy = RESTART[restart] && {
    condition: RESTART[restart],
    ...(attempts && { max_attempts: Number(attempts) }),
  };
  const amounts = (fields: Record<string, unknown>): Record<string, unknown> =>
    mapValues(pick(fields, ['cpus', 'memory', 'pids', 'generic_resources']), (value, key) =>
      key === 'cpus' || key === 'memory' ? String(value) : value,
    );
  const limits = amounts({
    cpus: service['cpus'],
    memory: service['mem_limit'],
    pids: service['pids_limit'],
    ...deploy.resources?.limits,
  });
  const reservations = amounts({ memory: service['mem_reservation'], ...deploy.resources?.reservations });
  return {
    ...(isJob && { mode: 'replicated-job' }),
    ...(typeof service['scale'] === 'number' && { replicas: service['scale'] }),
    ...(policy && { restart_policy: policy }),
    ...deploy,
    ...(role === 'scheduled' && {
      mode: 'replicated-job',
      restart_policy: { condition: 'none' },
      labels: { ...deploy.labels, [SCHEDULE_LABEL]: scheduleOf(service) ?? '' },
    }),
    resources: { limits, reservations },
  };
}

function convertNetworks(service: ComposeService): StackService['networks'] {
  const networks = Object.keys(service.networks).length > 0 ? service.networks : { default: null };
  // Other services may connect to it by its container name.
  const own = typeof service['container_name'] === 'string' ? [service['container_name']] : [];
  return mapValues(networks, (network) => {
    const aliases = [...(Array.isArray(network?.['aliases']) ? network['aliases'] : []), ...own];
    return aliases.length > 0 ? { aliases } : {};
  });
}

function convertPorts(
  project: ComposeProject,
  name: string,
  service: ComposeService,
  { refusals }: Findings,
): StackService['ports'] {
  const ports = service.ports.filter(({ mode }) => service['network_mode'] !== 'host' || mode === 'host');
  const networks = Object.keys(service.networks).map((key) => project.networks[key]);
  const bound = networks
    .map((network) => String(network?.driver_opts?.['com.docker.network.bridge.host_binding_ipv4'] ?? ''))
    .find((address) => !ANY_ADDRESS.includes(address));
  if (ports.length > 0 && networks.length > 0 && networks.every((network) => network?.['internal'] === true))
    refusals.push(
      `Service ${name} has only internal networks, but unlike Compose, Swarm would publish its ports. Remove the ports, or add a network that is not internal.`,
    );
  const converted = ports.map(({ host_ip: own, published = '', target, protocol, mode }) => {
    const [port, address] = [{ target, protocol, mode }, own || bound || ''];
    if (!ANY_ADDRESS.includes(address))
      refusals.push(
        `Service ${name} binds port ${published || port.target} to ${address}, but Swarm would publish it on every address of every node. Remove the port. To reach it from this computer, run belt service forward ${project.name}_${name} ${port.target}. To serve it publicly, use the label belt.domain, or remove the address.`,
      );
    if (!/^\d*$/.test(String(published)))
      refusals.push(
        `Service ${name} publishes port ${port.target} on any of ${published}, but Swarm requires one port.`,
      );
    return published === '' ? port : { ...port, published: Number(published) };
  });
  // A port that is listed for both IPv4 and IPv6 is one port in Swarm.
  return [...new Map(converted.map((port) => [JSON.stringify(port), port])).values()];
}

function convertMount(name: string, mount: Mount, { refusals }: Findings): Mount[] {
  const { type, source, target, read_only: isReadOnly } = mount;
  if (!['volume', 'bind', 'tmpfs', 'cluster'].includes(type)) {
    refusals.push(`Service ${name} mounts ${target} with type ${type}, which stack files do not support.`);
    return [];
  }

  const [, drive] = /^([a-z]):/i.exec(source ?? target) ?? [];
  if (drive !== undefined && !target.startsWith('/')) {
    refusals.push(
      `Service ${name} mounts ${source ?? target}, which Compose reads as a Windows path. Give volume ${drive} a longer name, or use the long syntax.`,
    );
    return [];
  }

  const size = Number(mount.tmpfs?.['size'] ?? 0);
  return [
    {
      type,
      ...(source !== undefined && { source }),
      target,
      ...(isReadOnly && { read_only: true }),
      ...(mount.volume?.['nocopy'] === true && { volume: { nocopy: true } }),
      ...(mount.bind?.['propagation'] !== undefined && { bind: pick(mount.bind, ['propagation']) }),
      ...(size > 0 && { tmpfs: { size } }),
    },
  ];
}

/** `tmpfs` and `shm_size` as mounts, which is the only form that Swarm applies. */
function memoryMounts({ tmpfs, volumes, shm_size: shared }: ComposeService): Mount[] {
  const mounts = tmpfs.map((entry): Mount => {
    const [, amount, unit = ''] = /[:,]size=(\d+)([kmg]?)(?![\d%])/i.exec(entry) ?? [];
    const size = Number(amount) * 1024 ** ['', 'k', 'm', 'g'].indexOf(unit.toLowerCase());
    return { type: 'tmpfs', target: entry.replace(/:.*/, ''), ...(size > 0 && { tmpfs: { size } }) };
  });
  const isMounted = [...mounts, ...volumes].some(({ target }) => target === '/dev/shm');
  return shared == null || isMounted
    ? mounts
    : [...mounts, { type: 'tmpfs', target: '/dev/shm', tmpfs: { size: Number(shared) } }];
}

function convertReference({ source, mode, ...rest }: Reference): Reference {
  const octal = typeof mode === 'string' ? Number.parseInt(mode, 8) : mode;
  return { source, ...pick(rest, ['target', 'uid', 'gid']), ...(octal !== undefined && { mode: octal }) };
}
