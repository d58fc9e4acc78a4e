/** Compares service specifications field by field, for services that belt did not deploy. Pure. */
import { modeOf, STACK_LABEL } from '../docker/objects.ts';
import { digestOf, tagOf } from '../images/reference.ts';
import { isPin } from '../volumes/pin-label.ts';
import { keptVolume, mountsOf } from './anonymous.ts';
import { EXTENSION, escaped, type StackFile, type StackService } from './compose.ts';
import { type Difference, shortImage } from './diff.ts';
import { canonical, DEFINITION_LABEL, EXTRAS_LABEL, type LiveSpec, referencesOf, shortName } from './live.ts';
import { ONE_TIME_LABEL } from '../docker/health.ts';
import { isCronjob } from '../docker/jobs.ts';
import { validPolicy } from '../autoscaling/labels.ts';
import { withoutDisk } from './disk-label.ts';

/** Values by the Compose key that sets them. */
export type Fields = ReadonlyMap<string, string>;

const KEYS: Readonly<Record<string, string>> = {
  Args: 'command',
  Command: 'entrypoint',
  Dir: 'working_dir',
  Groups: 'group_add',
  Hosts: 'extra_hosts',
  Privileges: 'security_opt',
  DNSConfig: 'dns',
  OpenStdin: 'stdin_open',
  CapabilityAdd: 'cap_add',
  CapabilityDrop: 'cap_drop',
  LogDriver: 'logging',
  Resources: 'deploy.resources',
};
const keyOf = (field: string): string => KEYS[field] ?? field.replaceAll(/(?<=[a-z])(?=[A-Z])/g, '_').toLowerCase();

/** Labels that Docker and belt set by themselves. */
const OWN_LABELS = [STACK_LABEL, 'com.docker.stack.image', DEFINITION_LABEL, EXTRAS_LABEL];
/** What the engine reports for a field that was not set. */
const DEFAULTS: Readonly<Record<string, unknown>> = {
  Isolation: 'default',
  Runtime: 'container',
  Condition: 'any',
  FailureAction: 'pause',
  Order: 'stop-first',
  Mode: 'vip',
  Protocol: 'tcp',
  PublishMode: 'ingress',
};
const ORDERED = ['Args', 'Command', 'Test', 'Nameservers', 'Search', 'Preferences'];

/** Drops defaults and empty values, and sorts lists whose order has no meaning. */
function normalized(value: unknown, field: string): unknown {
  if (Array.isArray(value)) {
    if (value.length === 0) return undefined;
    return ORDERED.includes(field) ? value : value.map((item) => canonical(normalized(item, ''))).toSorted();
  }
  if (value === 0 && ['StopGracePeriod', 'Parallelism'].includes(field)) return value;
  if (typeof value !== 'object' || value === null) return value === DEFAULTS[field] ? undefined : value || undefined;
  const entries = Object.entries(value)
    .map(([key, inner]) => [key, normalized(inner, key)])
    .filter(([, inner]) => inner !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

/** `nameOf` gives one name to a network's ID and name, and to configs or secrets with the same content. */
export function fieldsOf(spec: LiveSpec, nameOf: (kind: string, name: string) => string): Fields {
  const fields = new Map<string, string>();
  const set = (key: string, value: unknown, field = ''): void => {
    const text = canonical(normalized(value, field));
    if (text !== '') fields.set(key, text);
  };
  const { ContainerSpec, Placement, Networks, RestartPolicy, ForceUpdate: _count, ...task } = spec.TaskTemplate;
  const { Image, Env, Labels, Mounts: _mounts, Secrets: _secrets, Configs: _configs, ...container } = ContainerSpec;
  fields.set('image', Image);
  for (const [field, value] of Object.entries({ ...container, ...task })) set(keyOf(field), value, field);
  for (const entry of (Env ?? []) as string[])
    if (entry.includes('=')) set(`environment.${entry.split('=')[0]}`, entry);
  for (const [prefix, labels] of [['labels', Labels ?? {}] as const, ['deploy.labels', spec.Labels] as const])
    for (const [key, value] of Object.entries(labels))
      if (!OWN_LABELS.includes(key)) fields.set(`${prefix}.${key}`, value);
  for (const { Target, Consistency: _consistency, ...mount } of mountsOf(spec)) {
    const isAnonymous = mount.Type === 'volume' && ['', keptVolume(spec.Name, Target)].includes(mount.Source);
    if (!isAnonymous)
      set(`volumes.${Target.replace(/(?<=.)\/$/, '')}`, { ...mount, VolumeOptions: withoutDisk(mount.VolumeOptions) });
  }
  for (const { kind, name, target, file } of referencesOf(spec))
    set(`${kind}s.${target}`, { ...file, Name: nameOf(kind, name) });
  for (const { Target = '', ...use } of Networks ?? [])
    set(`networks.${nameOf('network', Target)}`, { ...use, on: true });
  const { Constraints, Platforms: _platforms, ...placement } = Placement ?? {};
  const constraints = Constraints?.filter((one) => !isPin(one)).map((one) => one.replaceAll(' ', ''));
  const { Ports, Mode } = (spec['EndpointSpec'] ?? {}) as { Ports?: unknown; Mode?: unknown };
  set('ports', Ports);
  set('restart', RestartPolicy);
  set('deploy.endpoint_mode', Mode, 'Mode');
  set('deploy.placement', { ...placement, constraints });
  set('deploy.update_config', spec['UpdateConfig']);
  set('deploy.rollback_config', spec['RollbackConfig']);
  if (spec.Mode.Replicated?.Replicas && validPolicy(spec.Labels) !== null) fields.set('replicas', 'autoscaled');
  else if (!isCronjob(spec.Labels))
    fields.set('replicas', String(spec.Mode.Replicated?.Replicas ?? (spec.Mode.ReplicatedJob?.TotalCompletions || 1)));
  return fields;
}

/** Whether a deployed image is the wanted one. A name without a digest accepts the digest that Docker pinned. */
export const isSameImage = (live: string, wanted: string): boolean =>
  digestOf(wanted) === '' ? tagOf(live) === tagOf(wanted) : digestOf(live) === digestOf(wanted);

export const changedFields = (live: Fields, wanted: Fields): string[] =>
  [...new Set([...wanted.keys(), ...live.keys()])].filter((key) => {
    // belt sets this label by itself, so only a declared value can differ.
    if (key === `deploy.labels.${ONE_TIME_LABEL}` && !wanted.has(key)) return false;
    return key === 'image'
      ? !isSameImage(live.get(key) ?? '', wanted.get(key) ?? '')
      : live.get(key) !== wanted.get(key);
  });

/** Shows no value other than an image or a number of replicas. */
function describeField(key: string, live: Fields, wanted: Fields): string {
  const [was, is] = [live.get(key), wanted.get(key)];
  if (key === 'image' || key === 'replicas') return `${key} ${shortImage(was ?? '')} → ${shortImage(is ?? '')}`;
  return `${key} ${was === undefined ? 'added' : is === undefined ? 'removed' : 'changed'}`;
}

export const differencesOf = (live: Fields, wanted: Fields): Difference[] =>
  changedFields(live, wanted).map((key) => ({ key, text: describeField(key, live, wanted) }));

const READINGS: readonly (readonly [RegExp, string])[] = [
  [
    /^environment\./,
    'Compose reads .env, and in an env_file it expands $ and removes quotes and comments. Put the value in single quotes to keep it.',
  ],
  [/^restart$/, 'docker stack deploy ignores restart. Remove the key, or set deploy.restart_policy.'],
  [/^networks\./, 'docker stack deploy ignores container_name and network_mode.'],
  [/^(volumes|configs)\./, 'Project files become configs, and tmpfs and shm_size become mounts.'],
  [/^image$/, 'Compose reads .env, and belt uploads an image that it builds or finds only on this computer.'],
];

/** Why Compose and `docker stack deploy` can disagree about a field. */
export const explainReading = (key: string): string =>
  READINGS.find(([pattern]) => pattern.test(key))?.[1] ??
  'Compose reads .env, and applies keys that docker stack deploy ignores.';

/**
 * A stack file for services that have none. It lists what planning reads, and each service's whole specification. Docker
 * rejects its version, so a release of belt that does not know the specifications cannot deploy it.
 */
export function fileOfSpecs(specs: readonly LiveSpec[]): StackFile {
  const volumes: StackFile['volumes'] = {};
  const serviceOf = (spec: LiveSpec): StackService => {
    const { ContainerSpec, Placement } = spec.TaskTemplate;
    const mounts = mountsOf(spec).map(({ Type = 'bind', Source, Target, ReadOnly = false, VolumeOptions }) => {
      const { Labels, DriverConfig } = VolumeOptions ?? {};
      if (Type === 'volume' && Source !== '')
        volumes[Source] = {
          name: Source,
          driver: DriverConfig?.Name || 'local',
          driver_opts: DriverConfig?.Options ?? {},
          labels: Labels ?? {},
        };
      return { type: Type, source: escaped(Source), target: escaped(Target), read_only: ReadOnly };
    });
    const { Ports = [] } = (spec['EndpointSpec'] ?? {}) as { Ports?: Record<string, unknown>[] };
    return {
      image: ContainerSpec.Image,
      labels: ContainerSpec.Labels ?? {},
      deploy: {
        mode: modeOf(spec),
        replicas: spec.Mode.Replicated?.Replicas ?? 1,
        labels: spec.Labels,
        placement: { constraints: Placement?.Constraints ?? [] },
      },
      ports: Ports.map((port) => ({
        published: Number(port['PublishedPort'] ?? 0),
        protocol: String(port['Protocol']),
        mode: port['PublishMode'],
      })),
      networks: {},
      volumes: mounts,
      configs: [],
      secrets: [],
      [EXTENSION]: { spec },
    };
  };
  const services = Object.fromEntries(specs.map((spec) => [shortName(spec), serviceOf(spec)]));
  return { version: 'specifications', services, networks: {}, volumes, configs: {}, secrets: {} };
}
