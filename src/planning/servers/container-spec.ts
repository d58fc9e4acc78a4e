/** Describes a Compose container as the service that it amounts to, so that it can be compared like one. Pure. */
import * as v from 'valibot';

import { isNoNewPrivileges } from '../stacks/confinement.ts';
import { type ApiMount, STACK_LABEL } from '../docker/objects.ts';
import { digestOf, repositoryOf, tagOf } from '../images/reference.ts';
import { mountsOf } from '../stacks/anonymous.ts';
import { pick } from '../stacks/compose.ts';
import { canonical, type LiveSpec } from '../stacks/live.ts';
import { escapeTemplates } from '../stacks/specification.ts';
import { cleanPath } from '../volumes/storage-kinds.ts';
import type { LocalContainer } from './engine.ts';
import { serviceOf } from './takeover.ts';

type Fields = Readonly<Record<string, unknown>>;

export const ServerImage = v.object({
  Id: v.string(),
  RepoDigests: v.nullish(v.array(v.string()), []),
  Os: v.nullish(v.string(), 'linux'),
  Architecture: v.nullish(v.string(), ''),
  /** Only in the containerd image store, where the ID is the digest of the manifest. */
  Descriptor: v.optional(v.unknown()),
  Created: v.nullish(v.string()),
  RootFS: v.optional(v.unknown()),
  Config: v.nullish(v.record(v.string(), v.unknown()), {}),
});
export type ServerImage = v.InferOutput<typeof ServerImage>;

/** Identifies an image across the two image stores, which give it different IDs. */
export const imageContent = ({ Id, Created, RootFS }: Pick<ServerImage, 'Id' | 'Created' | 'RootFS'>): string =>
  RootFS == null ? Id : canonical([Date.parse(Created ?? ''), RootFS]);

export interface RunningContainer {
  readonly container: LocalContainer;
  /** Null if the engine no longer has it. */
  readonly image: ServerImage | null;
}

/** A Compose project that runs on a node, and is the previous release of its stack. */
export interface RunningProject {
  readonly node: { readonly name: string; readonly id: string };
  /** The containers of each service. */
  readonly services: ReadonlyMap<string, readonly RunningContainer[]>;
}

/** The image's name with the digest that runs. A classic engine has no digest for an image that it did not pull. */
export function runningImage({ container: { Config }, image }: RunningContainer): string {
  if (digestOf(Config.Image) !== '' || image === null) return Config.Image;

  const pulled = image.RepoDigests.find((one) => repositoryOf(one) === repositoryOf(Config.Image));
  const digest = digestOf(pulled ?? '') || (image.Descriptor == null ? '' : image.Id);
  return /^sha256:[0-9a-f]{64}$/.test(digest) ? `${tagOf(Config.Image)}@${digest}` : Config.Image;
}

const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
const textsOf = (value: unknown): string[] => listOf(value).map(String);
const fieldsOf = (value: unknown): Fields => Object(value);
const byName = (entries: unknown): Fields =>
  Object.fromEntries(textsOf(entries).map((one) => [one.split('=')[0], one]));

/** A container also has the settings of its image. Those count only where the new service sets them. */
function withoutInherited(actual: unknown, inherited: unknown, wanted: unknown): Fields {
  const isOwn = ([key, value]: [string, unknown]): boolean =>
    fieldsOf(wanted)[key] != null || canonical(value) !== canonical(fieldsOf(inherited)[key]);
  return Object.fromEntries(Object.entries(fieldsOf(actual)).filter(isOwn));
}

const programIn = ({ Entrypoint, Cmd, WorkingDir, User, StopSignal }: Fields): Fields => ({
  Command: Entrypoint,
  Args: Cmd,
  Dir: WorkingDir,
  User,
  StopSignal,
});

function programOf({ container: { Id, Config, HostConfig }, image }: RunningContainer, wanted: Fields): Fields {
  const inherited = image?.Config ?? {};
  const environment = withoutInherited(byName(Config.Env), byName(inherited['Env']), byName(wanted['Env']));
  const labels = Object.entries(withoutInherited(Config.Labels, inherited['Labels'], wanted['Labels']));
  const hasOwnName = !Id.startsWith(String(Config['Hostname'])) && HostConfig['NetworkMode'] !== 'host';
  const hasOwnTimeout = Config.StopTimeout !== 10 || wanted['StopGracePeriod'] != null;

  return {
    ...withoutInherited(programIn(Config), programIn(inherited), wanted),
    Env: Object.values(environment).map(String).map(escapeTemplates),
    Labels: Object.fromEntries(labels.filter(([key]) => !key.startsWith('com.docker.compose.'))),
    Healthcheck: withoutInherited(Config['Healthcheck'], inherited['Healthcheck'], wanted['Healthcheck']),
    Hostname: hasOwnName ? Config['Hostname'] : wanted['Hostname'] && Config['Hostname'],
    StopGracePeriod: hasOwnTimeout ? Config.StopTimeout * 1e9 : undefined,
    TTY: Config['Tty'],
    ...pick(Config, ['OpenStdin', 'Domainname']),
  };
}

/** Settings that Swarm lacks, so that each appears as removed. */
const UNSUPPORTED = `Privileged Devices DeviceRequests DeviceCgroupRules PidMode UTSMode UsernsMode CgroupParent
  CpuShares CpuQuota CpuPeriod CpusetCpus BlkioWeight MemorySwappiness OomKillDisable StorageOpt Annotations`.split(
  /\s+/,
);

const capabilitiesOf = (names: unknown): string[] =>
  textsOf(names).map((name) => name.toUpperCase().replace(/^(?!CAP_|ALL$)/, 'CAP_'));

function confinementOf({ HostConfig: host }: LocalContainer): Fields {
  return {
    ...pick(host, ['Init', 'Sysctls', 'Ulimits', 'OomScoreAdj', ...UNSUPPORTED]),
    Privileges: {
      NoNewPrivileges: textsOf(host['SecurityOpt']).some(isNoNewPrivileges),
      Others: textsOf(host['SecurityOpt']).filter((option) => !isNoNewPrivileges(option)),
    },
    Ipc: /^(host|container:)/.test(String(host['IpcMode'])),
    ReadOnly: host['ReadonlyRootfs'],
    Groups: host['GroupAdd'],
    CapabilityAdd: capabilitiesOf(host['CapAdd']),
    CapabilityDrop: capabilitiesOf(host['CapDrop']),
    Hosts: textsOf(host['ExtraHosts']).map((entry) => entry.replace(/^([^:]*):(.*)$/, '$2 $1')),
    DNSConfig: { Nameservers: host['Dns'], Search: host['DnsSearch'], Options: host['DnsOptions'] },
  };
}

const DEFAULT_SHM_BYTES = 64 << 20;

/** The size of each tmpfs, by its path. 0 has no limit. */
function memoryMountsOf({ HostConfig: host }: LocalContainer): Map<string, number> {
  const sizes = new Map([['/dev/shm', Number(host['ShmSize'] || DEFAULT_SHM_BYTES)]]);
  for (const [target, options] of Object.entries(fieldsOf(host['Tmpfs']))) {
    const [, amount = 0, unit = ''] = /\bsize=(\d+)([kmg]?)/.exec(String(options).toLowerCase()) ?? [];
    sizes.set(target, Number(amount) * 1024 ** ['', 'k', 'm', 'g'].indexOf(unit));
  }
  for (const { Type, Target, TmpfsOptions } of listOf(host['Mounts']).map(fieldsOf))
    if (Type === 'tmpfs') sizes.set(String(Target), Number(fieldsOf(TmpfsOptions)['SizeBytes'] ?? 0));
  return sizes;
}

/** A container does not report the options of its volumes. They are checked with the volumes themselves. */
function mountsIn(container: LocalContainer, wanted: LiveSpec | undefined): ApiMount[] {
  const counterpart = (target: string): ApiMount | undefined =>
    wanted && mountsOf(wanted).find(({ Target }) => cleanPath(Target) === cleanPath(target));

  const mounts = container.Mounts.filter(({ Type }) => Type !== 'tmpfs').map(
    ({ Type, Name, Source, Destination, RW }): ApiMount => {
      const next = counterpart(Destination);
      const source = Type === 'volume' ? Name.replace(/^[0-9a-f]{64}$/, '') : Source;
      const isSame = next?.Source !== undefined && cleanPath(next.Source) === cleanPath(source);
      return { Type, Source: source, Target: Destination, ...(isSame && next), ReadOnly: !RW };
    },
  );

  for (const [Target, SizeBytes] of memoryMountsOf(container)) {
    const next = counterpart(Target);
    const isDefault = Target === '/dev/shm' && SizeBytes === DEFAULT_SHM_BYTES && next?.Type !== 'tmpfs';
    if (!isDefault)
      mounts.push({ ...next, Type: 'tmpfs', Target, TmpfsOptions: { ...fieldsOf(next?.['TmpfsOptions']), SizeBytes } });
  }
  return mounts;
}

function networksOf(container: LocalContainer, wanted: LiveSpec | undefined): object[] {
  return Object.entries(container.NetworkSettings.Networks).map(([Target, { Aliases, IPAMConfig }]) => {
    const next = textsOf(wanted?.TaskTemplate.Networks?.find((one) => one.Target === Target)?.['Aliases']);
    const isGenerated = (alias: string): boolean =>
      container.Id.startsWith(alias) ||
      alias === container.Config['Hostname'] ||
      (alias === container.Name && /[-_]\d+$/.test(alias));
    const names = new Set([...(Aliases ?? []), ...(Target === 'host' ? [] : [serviceOf(container)])]);
    const added = [...names].filter((alias) => !next.includes(alias) && !isGenerated(alias));
    return { Target, Aliases: [...next.filter((alias) => names.has(alias)), ...added], IPAMConfig };
  });
}

/** A port that is bound to one address has `HostIp`. */
function portsOf({ HostConfig }: LocalContainer): Fields[] {
  const ports = Object.entries(HostConfig.PortBindings).flatMap(([target, bindings]) =>
    (bindings ?? []).map(({ HostIp, HostPort }) => ({
      TargetPort: Number.parseInt(target, 10),
      Protocol: target.split('/')[1],
      PublishedPort: Number(HostPort) || 0,
      PublishMode: 'host',
      HostIp: ['0.0.0.0', '::'].includes(HostIp) ? '' : HostIp,
    })),
  );
  return [...new Map(ports.map((port) => [canonical(port), port])).values()];
}

const CONDITIONS: Readonly<Record<string, string>> = {
  always: 'any',
  'unless-stopped': 'any',
  'on-failure': 'on-failure',
};

function taskSettingsOf({ HostConfig: host }: LocalContainer, wanted: LiveSpec | undefined): Fields {
  const { RestartPolicy, Resources, LogDriver } = fieldsOf(wanted?.TaskTemplate);
  const { Type, Config } = fieldsOf(host['LogConfig']);
  const hasDefaultLog = LogDriver == null && Type === 'json-file' && Object.keys(fieldsOf(Config)).length === 0;
  const hasDriver = LogDriver == null || Boolean(fieldsOf(LogDriver)['Name']);
  return {
    LogDriver: hasDefaultLog ? undefined : { Name: hasDriver && Type, Options: Config },
    RestartPolicy: {
      ...fieldsOf(RestartPolicy),
      Condition: CONDITIONS[host.RestartPolicy.Name] ?? 'none',
      MaxAttempts: host.RestartPolicy.MaximumRetryCount,
    },
    Resources: {
      Limits: { NanoCPUs: host['NanoCpus'], MemoryBytes: host['Memory'], Pids: host['PidsLimit'] },
      Reservations: { ...fieldsOf(fieldsOf(Resources)['Reservations']), MemoryBytes: host['MemoryReservation'] },
    },
  };
}

/** What only Swarm has, such as placement and the update order, is taken from the `wanted` service. */
export function containerSpec(
  running: RunningContainer,
  {
    stack,
    replicas,
    wanted,
  }: { readonly stack: string; readonly replicas: number; readonly wanted?: LiveSpec | undefined },
): LiveSpec {
  const { container } = running;
  const ContainerSpec = {
    ...programOf(running, wanted?.TaskTemplate.ContainerSpec ?? {}),
    ...confinementOf(container),
    Image: runningImage(running),
    Mounts: mountsIn(container, wanted),
  };
  return {
    ...wanted,
    Name: `${stack}_${serviceOf(container)}`,
    Labels: { ...wanted?.Labels, [STACK_LABEL]: stack },
    Mode: { Replicated: { Replicas: replicas } },
    EndpointSpec: { ...fieldsOf(wanted?.['EndpointSpec']), Ports: portsOf(container) },
    TaskTemplate: {
      ...wanted?.TaskTemplate,
      ...taskSettingsOf(container, wanted),
      ContainerSpec,
      Networks: networksOf(container, wanted),
    },
  } as LiveSpec;
}
