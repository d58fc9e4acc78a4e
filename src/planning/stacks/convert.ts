/** Converts a Compose project to a stack file, and to the configs and secrets that belt creates for it. Pure. */
import {
  type ComposeProject,
  escaped,
  extended,
  extensionOf,
  type Findings,
  type Mount,
  mapValues,
  pick,
  type Reference,
  type Resource,
  type StackFile,
  type StackService,
  unescaped,
  type ProjectDirectory,
} from './compose.ts';
import { convertService, ignoredValues } from './convert-service.ts';
import { expandPreStart } from './pre-start.ts';
import { type Section, screen, settingAt } from './settings.ts';
import { withAutoscaling } from './autoscaled.ts';
import { checkLabels } from './convert-labels.ts';
import { withDomains } from './routed.ts';
import { withDiskOptions } from './disk-label.ts';
import { isolatesBridge } from './confinement.ts';
import { expandVolumesFrom } from './volumes-from.ts';
import { mergeFindings } from './merge-findings.ts';

/** Swarm's limits. */
export const CONTENT_BYTES_MAX = { config: 1000 * 1024 - 1, secret: 500 * 1024 - 1 } as const;
const NAME_MAX = { service: 63, object: 64 } as const;
/** An unknown key here may decide what is mounted, or who can read it. */
const MOUNT_KEY = /^(services\.)?(volumes|secrets|configs)\./;
export const MTU_OPTION = 'com.docker.network.driver.mtu';

/** The MTU of an overlay network in the mesh, if the servers' own network has the usual 1500 bytes. */
export const MESH_OVERLAY_MTU = 1370;

export type ObjectKind = keyof typeof CONTENT_BYTES_MAX;

/** A file on the operator's computer. `path` is relative to what was asked for, and empty for that itself. */
export interface LocalFile {
  readonly path: string;
  readonly content: Uint8Array;
  readonly executable: boolean;
  /** Only its owner can read it. */
  readonly private?: boolean;
}

/** The files at a path, or a phrase that says why they cannot be used. */
export type LocalFiles =
  | readonly LocalFile[]
  | { readonly problem: string; readonly hasKeys?: boolean; readonly isMissing?: boolean; readonly isFile?: boolean };

export interface ConvertOptions {
  readonly read: (path: string) => LocalFiles;
  /** Whether the source of a bind mount is on the operator's computer rather than on the nodes. */
  readonly isLocal: (path: string) => boolean;
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** The project directories of each service (project-directories.ts). */
  readonly directories?: ReadonlyMap<string, ProjectDirectory[]>;
  /** What the commands of secrets with `driver: exec` printed, by key. Without it, they get a placeholder. */
  readonly outputs?: ReadonlyMap<string, Uint8Array>;
  /** A digest of the content for its name. For a secret it must be keyed, or the name would reveal a short password. */
  readonly digest: (kind: ObjectKind, content: Uint8Array) => string;
  /** The MTU of overlay networks, or null for Docker's default. */
  readonly mtu: number | null;
}

/** A config or secret that is named after its content. */
export interface StackObject {
  readonly kind: ObjectKind;
  readonly name: string;
  readonly content: Uint8Array;
  readonly labels: Readonly<Record<string, string>>;
  readonly templateDriver: string | null;
}

export interface Converted extends Findings {
  readonly file: StackFile;
  readonly objects: readonly StackObject[];
}

/** The host path of a volume that is a bind mount in another spelling. */
export const boundDevice = ({ driver_opts: options }: Resource): string | null =>
  /\br?bind\b/.test(String(options?.['o'])) ? unescaped(String(options?.['device'] ?? '')) : null;

export function convertProject(project: ComposeProject, options: ConvertOptions): Converted {
  return new Conversion(project, options).result();
}

class Conversion {
  readonly #project: ComposeProject;
  readonly #options: ConvertOptions;
  readonly #findings: Findings = { warnings: [], refusals: [] };
  readonly #objects = new Map<string, StackObject>();
  readonly #executable = new Set<string>();
  readonly #named: Record<ObjectKind, StackFile['configs']> = { config: {}, secret: {} };

  constructor(project: ComposeProject, options: ConvertOptions) {
    [this.#project, this.#options] = [project, options];
  }

  result(): Converted {
    this.#screen('project', 'The project', this.#project);
    checkLabels(this.#project, this.#findings);
    const screened = mapValues(this.#project.services, (service, name) =>
      this.#screen('services', `Service ${name}`, service, ignoredValues(service)),
    );
    const expanded = expandVolumesFrom(screened, this.#findings);
    const { project, owners } = expandPreStart({ ...this.#project, services: expanded }, this.#findings);
    if (Object.keys(project.services).length === 0)
      this.#findings.refusals.push('The Compose file has no enabled services.');
    const services = mapValues(project.services, (service, name) => {
      if (`${project.name}_${name}`.length > NAME_MAX.service || !/^[a-z0-9]([\w-]*[a-z0-9])?$/i.test(name))
        this.#findings.refusals.push(
          `Swarm does not accept the service name ${project.name}_${name}. Use up to ${NAME_MAX.service} letters, digits, "-" and "_".`,
        );
      this.#refuseRelabeling(name, service.volumes);
      const converted = this.#withFiles(name, convertService(project, name, service, this.#findings));
      const owner = owners.get(name);
      return owner === undefined ? converted : extended({ ...converted, volumes: [] }, { owner });
    });
    const used = [...new Set(Object.values(services).flatMap(({ networks }) => Object.keys(networks)))];
    const networks = Object.fromEntries(used.map((key) => [key, this.#network(key, project.networks[key])]));
    const volumes = mapValues(project.volumes, (volume, key) => this.#volume(key, volume));
    const file = {
      version: '3.9',
      services,
      networks,
      volumes,
      configs: this.#named.config,
      secrets: this.#named.secret,
    };
    const routed = withDomains(file, project, this.#findings);
    return {
      file: withAutoscaling(routed, this.#findings),
      objects: [...this.#objects.values()],
      ...mergeFindings(this.#findings),
    };
  }

  /** Reports the keys that Swarm does not get, and returns the value without them. */
  #screen<T extends object>(section: Section, subject: string, whole: T, more: readonly string[] = []): T {
    const { value, ignored, unknown, refused } = screen(section, whole);
    const { warnings, refusals } = this.#findings;
    if (ignored.length + more.length > 0)
      warnings.push(`${subject}: Swarm ignores ${[...ignored, ...more].join(', ')}`);

    const mounting = unknown.filter((key) => MOUNT_KEY.test(`${section}.${key}`));
    const others = unknown.filter((key) => !mounting.includes(key));
    if (others.length > 0) warnings.push(`${subject}: belt does not know ${others.join(', ')}, and ignores it`);
    for (const key of mounting) refusals.push(`${subject} has ${key}, which belt does not know. Remove it.`);

    for (const key of refused) refusals.push(`${subject} has ${key}. ${settingAt(`${section}.${key}`)?.note}`);
    return value;
  }

  /** Docker itself gives a volume or config the shared SELinux label, which `z` asks for. */
  #refuseRelabeling(name: string, mounts: readonly Mount[]): void {
    for (const { type, source = '', target, bind } of mounts) {
      const option = bind?.['selinux'];
      const isOnNode = type === 'bind' && !this.#options.isLocal(unescaped(source));
      if (option === 'Z' || (option === 'z' && isOnNode))
        this.#findings.refusals.push(
          `Service ${name} mounts ${target} with :${option}, but Swarm cannot set SELinux labels. Remove the option. On a node with SELinux, label the path with chcon.`,
        );
    }
  }

  #volume(key: string, volume: Resource): Record<string, unknown> {
    this.#screen('volumes', `Volume ${key}`, volume);
    const device = boundDevice(volume);
    if (device !== null && this.#options.isLocal(device))
      this.#findings.warnings.push(
        `Volume ${key} binds ${device} on the nodes, which do not get this computer's files`,
      );
    const kept = pick(volume, volume.external ? ['name', 'external'] : ['name', 'driver', 'driver_opts', 'labels']);
    return withDiskOptions(key, volume, kept, this.#findings.refusals);
  }

  #network(key: string, network: Resource | undefined): Record<string, unknown> {
    if (network === undefined && key === 'host') return { name: 'host', external: true };
    if (network?.name === 'none' || /^(none|null)$/.test(network?.driver ?? ''))
      this.#findings.refusals.push(
        `Network ${key} is Docker's none network, which Swarm lacks. Use a network with internal: true.`,
      );
    if (network?.external) return pick(network, ['name', 'external']);
    const driver = network?.driver === undefined || network.driver === 'bridge' ? 'overlay' : network.driver;
    const { mtu } = this.#options;
    const options = {
      ...(driver === 'overlay' && mtu !== null && { [MTU_OPTION]: String(mtu) }),
      ...network?.driver_opts,
    };
    const { config = [], ...ipam } = (network?.['ipam'] ?? {}) as { config?: Record<string, unknown>[] };
    this.#screen('networks', `Network ${key}`, network ?? {}, [
      ...(network?.['enable_ipv4'] === false ? ['enable_ipv4'] : []),
      ...Object.keys(options).filter((option) => option.startsWith('com.docker.network.bridge.')),
    ]);
    for (const [option, value] of Object.entries(options))
      if (driver === 'overlay' && isolatesBridge(option, value))
        this.#findings.refusals.push(
          `Network ${key} has ${option}, which an overlay network lacks. Use internal: true, or separate networks.`,
        );
    const subnets = config.map((block) => pick(block, ['subnet']));
    return {
      ...pick(network, ['name', 'attachable', 'internal', 'labels']),
      driver,
      driver_opts: options,
      ...((subnets.length > 0 || 'driver' in ipam) && { ipam: { ...pick(ipam, ['driver']), config: subnets } }),
    };
  }

  /** Turns the service's files into configs and secrets, including the files that it mounts from the project. */
  #withFiles(name: string, service: StackService): StackService {
    const isLocal = ({ type, source = '' }: Mount): boolean =>
      type === 'bind' && this.#options.isLocal(unescaped(source));
    for (const kind of ['config', 'secret'] as const)
      for (const { source, mode } of service[`${kind}s`]) {
        this.#declare(kind, source, this.#project[`${kind}s`][source]);
        if (mode === undefined && this.#executable.has(this.#project[`${kind}s`][source]?.file ?? ''))
          this.#findings.warnings.push(
            `Service ${name}: the file of ${kind} ${source} is executable, but Swarm mounts it with mode 0444. Set its mode.`,
          );
      }
    const local = service.volumes.filter(isLocal);
    const own = local.map((mount) => [mount, this.#mountAsConfigs(name, mount)] as const);
    const others = [...service.volumes, ...service.configs, ...service.secrets];
    // Under Compose, a mount inside a directory hides the directory's files at that path.
    const hidden = own.flatMap(([mount, files]) =>
      files.filter(({ target }) =>
        others.some(
          ({ target: inner = '' }) => inner.length > mount.target.length && `${target}/`.startsWith(`${inner}/`),
        ),
      ),
    );
    const mounted = own.flatMap(([, files]) => files).filter((use) => !hidden.includes(use));
    const folders = own.flatMap(([{ target }, [first]]) =>
      first === undefined || first.target === target ? [] : target,
    );
    const directories = this.#options.directories?.get(name);
    const extras = { ...extensionOf(service).extras, ...(folders.length > 0 && { 'directory mounts': folders }) };
    return {
      ...extended(service, { extras, ...(directories?.length && { directories }) }),
      volumes: service.volumes.filter((mount) => !isLocal(mount)),
      configs: [...service.configs, ...mounted],
    };
  }

  #mountAsConfigs(service: string, { source = '', target, read_only: isReadOnly }: Mount): Reference[] {
    const path = unescaped(source);
    const files = this.#options.read(path);
    const refuse = (why: string): Reference[] => {
      this.#findings.refusals.push(
        `Service ${service} mounts ${path}, which the nodes do not have, and ${why}. Copy the files into the image, or use a named volume for data.`,
      );
      return [];
    };
    if ('problem' in files && files.hasKeys) {
      this.#findings.refusals.push(`Service ${service} mounts ${path}, but ${files.problem}. Remove the mount.`);
      return [];
    }
    if ('problem' in files) return refuse(files.problem);
    const isFolder = files[0]?.path !== '';
    // Only the whole project is still writable here. It is source code, which a service may also store data in.
    if (isFolder && !isReadOnly) return refuse('only a small read-only (:ro) directory can be deployed as configs');
    if (files.length === 0) return refuse('the directory is empty');
    if (!isReadOnly)
      this.#findings.warnings.push(`Service ${service}: ${target} is deployed as a config, so it is read-only`);
    if (files.some((file) => file.private))
      this.#findings.warnings.push(
        `Service ${service}: ${path} is private on this computer, but every operator can read a config. Declare keys and passwords under secrets.`,
      );
    return files.map(({ path: inner, content, executable }) => {
      const place = isFolder ? `${target.replace(/\/$/, '')}/${escaped(inner)}` : target;
      const key = `${service}${place}`.replaceAll(/[^\w.-]/g, '_');
      const unique = Object.hasOwn(this.#named.config, key) ? `${key}_${Object.keys(this.#named.config).length}` : key;
      this.#add('config', unique, place.split('/').at(-1) ?? '', content, undefined);
      return { source: unique, target: place, mode: executable ? 0o555 : 0o444 };
    });
  }

  #declare(kind: ObjectKind, key: string, declared: Resource | undefined): void {
    if (declared === undefined || Object.hasOwn(this.#named[kind], key)) return;
    if (declared.external) {
      this.#named[kind][key] = pick(declared, ['name', 'external']);
      return;
    }
    const isCommand = declared.driver === 'exec';
    this.#screen(`${kind}s`, `The ${kind} ${key}`, declared);
    if (!isCommand && (declared.driver || Object.keys(declared.driver_opts ?? {}).length > 0)) {
      const setting = declared.driver ? `the driver ${declared.driver}` : 'driver_opts without a driver';
      this.#findings.refusals.push(
        `The ${kind} ${key} has ${setting}, but belt only supports driver: exec. For a plugin, create the ${kind} with Docker, and declare it external.`,
      );
      return;
    }

    const content = isCommand ? (this.#options.outputs?.get(key) ?? Uint8Array.of(0)) : this.#contentOf(declared);
    if (typeof content !== 'string' && new TextDecoder().decode(content).includes('ENC[AES256_GCM,data:'))
      this.#findings.warnings.push(
        `The ${kind} ${key} is deployed as sops encrypted it. A secret with driver: exec can decrypt it first.`,
      );
    const remedy = kind === 'secret' ? ' If a stack of this name already uses it, deploy with --keep-secrets.' : '';
    if (typeof content === 'string') this.#findings.refusals.push(`Cannot read ${kind} ${key}: ${content}.${remedy}`);
    else this.#add(kind, key, key, content, declared);
  }

  /** The content, or a phrase that says why there is none. */
  #contentOf({ file, content, environment }: Resource): Uint8Array | string {
    const text = environment === undefined ? content && unescaped(content) : this.#options.variables[environment];
    if (text !== undefined) return new TextEncoder().encode(text);
    // Compose's JSON omits empty content.
    if (file === undefined)
      return environment === undefined ? new Uint8Array() : `the variable ${environment} is not set`;
    const files = this.#options.read(unescaped(file));
    if ('problem' in files) return `${file}: ${files.problem}`;
    if (files[0]?.executable) this.#executable.add(file);
    return files[0]?.path === '' ? files[0].content : `${file} is a directory`;
  }

  #add(kind: ObjectKind, key: string, label: string, given: Uint8Array, declared: Resource | undefined): void {
    // Swarm rejects empty content. An empty config is harmless as a blank line, but a secret would change its value.
    const content = given.length === 0 && kind === 'config' ? Uint8Array.of(10) : given;
    if (content !== given)
      this.#findings.warnings.push(`The config ${label} is empty, which Swarm rejects, so it gets one newline`);
    if (content.length === 0 || content.length > CONTENT_BYTES_MAX[kind])
      this.#findings.refusals.push(
        `The ${kind} ${key} has ${content.length} bytes, but Swarm requires 1 to ${CONTENT_BYTES_MAX[kind]}.`,
      );
    const templateDriver = typeof declared?.['template_driver'] === 'string' ? declared['template_driver'] : null;
    const suffix = `_${templateDriver === null ? '' : 't'}${this.#options.digest(kind, content).slice(0, 16)}`;
    const stem = `${this.#project.name}_${label}`.replaceAll(/[^\w.-]/g, '_');
    const name = stem.slice(0, NAME_MAX.object - suffix.length) + suffix;
    this.#objects.set(`${kind} ${name}`, {
      kind,
      name,
      content,
      labels: mapValues(declared?.labels ?? {}, unescaped),
      templateDriver,
    });
    this.#named[kind][key] = { name, external: true };
  }
}
