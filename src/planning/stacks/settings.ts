/** What belt does with each key of the Compose specification. The conversion and the reference page read this table. Pure. */

/**
 * - `kept`: passed to Docker as it is.
 * - `converted`: passed in another form.
 * - `extra`: stack files lack the key, so belt sets it in the service's specification (specification.ts).
 * - `local`: matters only on the operator's computer, or has no effect under Compose either.
 * - `ignored`: dropped with a warning, as is an unknown key outside a mount. Never a key that protects or mounts something.
 * - `refused`: stops the deployment.
 */
export type Treatment = 'kept' | 'converted' | 'extra' | 'local' | 'ignored' | 'refused';

export interface Setting {
  readonly treatment: Treatment;
  readonly note: string;
  /** The oldest Docker Engine that applies it. */
  readonly engine?: string | undefined;
}

/** Keys are separated by spaces. A key with rows below it is checked key by key, and `*` stands for any name. */
type Row = readonly [keys: string, treatment: Treatment, note?: string, engine?: string];

const below = (parent: string, keys: string): string => keys.replaceAll(/\S+/g, (key) => `${parent}.${key}`);
const UPDATE = 'parallelism delay failure_action monitor max_failure_ratio order';
const REFERENCE = 'source target uid gid mode';

const SERVICES: readonly Row[] = [
  ['cap_add cap_drop command credential_spec dns dns_search hostname init isolation logging', 'kept'],
  ['read_only stdin_open stop_grace_period stop_signal sysctls tty user working_dir labels', 'kept'],
  ['entrypoint', 'kept', 'An empty one is refused without `command`.'],
  ['image', 'converted', 'Pinned to its digest, or uploaded if only your computer has it.'],
  ['build', 'local', "Built for the nodes' platforms, then uploaded."],
  ['platform', 'extra', 'Selects the platform to build for, and the nodes that run the service.'],
  ['pull_policy', 'converted', '`build` builds even with `--no-build`. Policies that pull again act like `--pull`.'],
  [
    'environment',
    'converted',
    'Swarm expands its own templates, such as `.Node.Hostname`. Other text in braces is kept.',
  ],
  ['extra_hosts ulimits', 'converted', 'Same meaning.'],
  ['group_add dns_opt', 'extra'],
  ['oom_score_adj', 'extra', '', '27.0'],
  ['cpus mem_limit pids_limit', 'converted', '`deploy.resources.limits`'],
  ['mem_reservation', 'converted', '`deploy.resources.reservations`, which Swarm uses to choose a node.'],
  [
    'restart',
    'converted',
    '`deploy.restart_policy`. Without either, Swarm always restarts a task that is not a migration.',
  ],
  ['scale', 'converted', '`deploy.replicas`'],
  ['container_name', 'converted', 'A network alias.'],
  ['links', 'converted', 'Start order. A link with an alias warns; use `networks.*.aliases`.'],
  [
    below('depends_on.*', 'condition required'),
    'converted',
    'Start order. A service that must complete is a migration.',
  ],
  ['depends_on.*.restart', 'ignored', 'Use `belt service restart`.'],
  [below('pre_start', 'command image user working_dir environment'), 'converted', 'One migration for each step.'],
  [below('pre_start', 'privileged per_replica'), 'ignored'],
  [
    below('healthcheck', 'test interval timeout retries start_period disable'),
    'kept',
    'Swarm replaces an unhealthy task.',
  ],
  ['healthcheck.start_interval', 'extra', '', '25.0'],
  [
    'network_mode',
    'converted',
    '`host` is the host network. Others are refused, because Swarm would connect the service to the default network.',
  ],
  ['networks.*.aliases', 'kept'],
  [
    below(
      'networks.*',
      'ipv4_address ipv6_address link_local_ips mac_address interface_name driver_opts priority gw_priority',
    ),
    'ignored',
  ],
  [below('ports', 'target protocol mode'), 'kept', 'The default mode publishes the port on every node.'],
  ['ports.published', 'converted', 'A range for one container port is refused.'],
  [
    'ports.host_ip',
    'converted',
    'A specific address is refused, because Swarm would publish the port on every address. So is a port of a service that has only internal networks.',
  ],
  [`${below('configs', REFERENCE)} ${below('secrets', REFERENCE)}`, 'kept', 'The default is mode 0444, owned by root.'],
  [
    'tmpfs shm_size',
    'converted',
    '`tmpfs` mounts. `size`, `mode` and `ro` apply. `exec`, `suid`, `dev` and access times warn. Other options, and a size in percent, are refused.',
  ],
  ['volumes.type', 'converted', '`image` and `npipe` are refused.'],
  [
    'volumes.source',
    'converted',
    'A project file becomes a read-only config. So does a `:ro` project directory with 1 to 32 files and up to 1,000 KB. A writable one becomes a volume. Another absolute path is a bind mount on the node. An unset variable without a default is refused. So are an unknown option and a one-letter volume name in the short syntax.',
  ],
  [below('volumes', 'target read_only volume.nocopy bind.propagation tmpfs.size'), 'kept'],
  ['volumes.tmpfs.mode', 'extra'],
  ['volumes.volume.subpath', 'extra', 'Refused with older engines.', '26.1'],
  [
    'volumes.bind.create_host_path',
    'converted',
    'Swarm creates no path. The plan refuses a missing one, and prints the command that creates it.',
  ],
  ['volumes.bind.recursive', 'converted', 'Any value but `enabled` is refused.'],
  [
    'volumes.bind.selinux',
    'converted',
    'Swarm cannot relabel a path. `Z` is refused, and so is `z` on a path of the node. Volumes and configs are shared anyway.',
  ],
  ['volumes.image', 'ignored'],
  ['volumes.volume.labels', 'ignored', 'A `belt.` label on a mount is refused.'],
  [
    'volumes_from',
    'converted',
    "The other service's volumes and bind mounts. A container, an anonymous volume and an image's `VOLUME` are refused.",
  ],
  [below('deploy', 'mode replicas labels endpoint_mode'), 'kept', 'Docker cannot change the mode of a service.'],
  [below('deploy.placement', 'constraints preferences max_replicas_per_node'), 'kept'],
  [below('deploy.restart_policy', 'condition delay max_attempts window'), 'kept'],
  [
    `${below('deploy.update_config', UPDATE)} ${below('deploy.rollback_config', UPDATE)}`,
    'kept',
    'Dropped with a warning for a job.',
  ],
  [
    below(
      'deploy.resources',
      'limits.cpus limits.memory limits.pids reservations.cpus reservations.memory reservations.generic_resources',
    ),
    'kept',
  ],
  [
    'security_opt',
    'extra',
    '`no-new-privileges` is refused with older engines. A seccomp profile, an AppArmor profile and an SELinux label are refused. Options that lift a restriction warn.',
    '25.0',
  ],
  [
    'deploy.resources.reservations.devices devices gpus',
    'refused',
    'Swarm passes no devices. Use `generic_resources`.',
  ],
  ['use_api_socket', 'refused', 'Mount `/var/run/docker.sock` instead.'],
  ['cpu_quota cpuset', 'refused', 'Swarm lacks this limit. Use `cpus`.'],
  ['blkio_config cgroup_parent storage_opt', 'refused', 'Swarm lacks this limit. Remove it.'],
  ['post_start pre_stop', 'refused', "Swarm runs no hooks. Use `pre_start`, or the image's entrypoint."],
  [
    'cgroup ipc memswap_limit runtime userns_mode',
    'converted',
    "Swarm uses the engine's defaults. A value that restricts the container, or shares another one's memory, is refused. `host` and `-1` warn.",
  ],
  ['privileged device_cgroup_rules pid uts', 'ignored'],
  [
    'cpu_count cpu_percent cpu_period cpu_rt_period cpu_rt_runtime cpu_shares mem_swappiness oom_kill_disable',
    'ignored',
  ],
  ['annotations domainname external_links mac_address models pull_refresh_after', 'ignored'],
  ['provider', 'refused', 'Only Compose can run a provider.'],
  ['env_file label_file extends profiles', 'local', 'Compose resolves them.'],
  ['attach develop expose ports.name ports.app_protocol volumes.consistency', 'local', 'No effect on a container.'],
];

const NETWORKS: readonly Row[] = [
  ['name external attachable internal labels ipam.driver ipam.config.subnet', 'kept'],
  ['driver', 'converted', '`bridge` becomes `overlay`, with a smaller MTU if the mesh or the cloud requires one.'],
  [
    'driver_opts',
    'converted',
    'Bridge options that isolate the network are refused, and the others warn. `host_binding_ipv4` is refused like `ports.host_ip`.',
  ],
  ['enable_ipv4', 'converted', '`false` warns.'],
  [`enable_ipv6 ipam.options ${below('ipam.config', 'ip_range gateway aux_addresses')}`, 'ignored'],
];

const OBJECTS: readonly Row[] = [
  ['external labels template_driver', 'kept'],
  [
    'file environment content',
    'converted',
    'Read on your computer. An empty secret is refused, and an empty config warns.',
  ],
  ['name', 'converted', 'Unless it is external, the object is named after its content.'],
];

export const SETTING_ROWS = {
  project: [
    ['name services networks volumes configs secrets', 'kept'],
    ['version include', 'local', 'Compose resolves them.'],
    ['models', 'ignored'],
  ],
  services: SERVICES,
  networks: NETWORKS,
  volumes: [['name external driver driver_opts labels', 'kept']],
  configs: OBJECTS,
  secrets: [
    ...OBJECTS,
    ['driver driver_opts', 'converted', '`exec` runs `driver_opts.command`. Other drivers are refused.'],
  ],
} as const satisfies Record<string, readonly Row[]>;
export type Section = keyof typeof SETTING_ROWS;

const SETTINGS = new Map(
  Object.entries<readonly Row[]>(SETTING_ROWS).flatMap(([section, rows]) =>
    rows.flatMap(([keys, treatment, note = '', engine]) =>
      keys.split(' ').map((key): [string, Setting] => [`${section}.${key}`, { treatment, note, engine }]),
    ),
  ),
);
const PARENTS = new Set(
  [...SETTINGS.keys()].flatMap((path) => path.split('.').map((_key, at, keys) => keys.slice(0, at).join('.'))),
);

/** `path` starts with its section, as in `services.healthcheck.test`. */
export const settingAt = (path: string): Setting | undefined => SETTINGS.get(path);

/** The keys directly below `parent` that get this treatment. */
export const keysOf = (parent: string, treatment: Treatment): string[] =>
  [...SETTINGS].flatMap(([path, setting]) => {
    const key = path.slice(parent.length + 1);
    return path.startsWith(`${parent}.`) && !key.includes('.') && setting.treatment === treatment ? key : [];
  });

export interface Screened<T> {
  /** The value without the keys below. */
  readonly value: T;
  readonly ignored: string[];
  readonly unknown: string[];
  readonly refused: string[];
}

/** Removes and lists the keys that Swarm does not get. */
export function screen<T extends object>(section: Section, whole: T): Screened<T> {
  const found = { ignored: new Set<string>(), unknown: new Set<string>(), refused: new Set<string>() };
  const visit = (value: unknown, parent: string): unknown => {
    if (Array.isArray(value)) return value.map((item) => visit(item, parent));
    if (typeof value !== 'object' || value === null) return value;
    const entries = Object.entries(value).flatMap(([key, inner]) => {
      const path = PARENTS.has(`${parent}.*`) ? `${parent}.*` : `${parent}.${key}`;
      if (PARENTS.has(path)) return [[key, visit(inner, path)]];
      const treatment = SETTINGS.get(path)?.treatment ?? 'unknown';
      if (treatment !== 'ignored' && treatment !== 'unknown' && treatment !== 'refused') return [[key, inner]];
      const isDefault = inner == null || (inner === false && treatment !== 'unknown');
      if (!isDefault && !key.startsWith('x-')) found[treatment].add(path.slice(section.length + 1).replace('*.', ''));
      return [];
    });
    return Object.fromEntries(entries);
  };
  const value = visit(whole, section) as T;
  return { value, ignored: [...found.ignored], unknown: [...found.unknown], refused: [...found.refused] };
}
