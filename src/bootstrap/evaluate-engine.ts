/** Decides whether to install, start or keep a host's engine, based on what is already installed. Pure. */
import { cmd, type HintInput } from '../errors.ts';
import type { Command } from '../hint.ts';
import { hostEngineWarnings } from './engine-issues.ts';
import type { HostFacts } from './host-facts.ts';
import type { EngineSpec } from './desired-state.ts';
import { effectiveConfig, imageStoreWarnings } from './evaluate-config.ts';

/** How to install an engine: the package manager and the packages to request. */
export interface InstallRecipe {
  readonly installer: 'apt' | 'dnf' | 'zypper' | 'script';
  readonly packages: readonly string[];
  /** The separate package for the `docker` command, if any. It is installed if available. */
  readonly client: string | null;
  /** Docker's repository (`debian`, `ubuntu`, `fedora`, `centos` or `rhel`), or null for distribution packages. */
  readonly repository: string | null;
}

export type EngineVerdict =
  | { readonly do: 'keep' }
  /** `only` is set if just the client is missing. */
  | { readonly do: 'install'; readonly recipe: InstallRecipe; readonly only: 'client' | null }
  /** The engine is installed, but is stopped or not enabled at boot. */
  | { readonly do: 'start'; readonly unit: string }
  | { readonly do: 'refuse'; readonly reason: string; readonly hint: HintInput };

const USE_DOCKER_CE = cmd`belt cluster update engine=docker-ce`;
const USE_DISTRO_ENGINE = cmd`belt cluster update engine=docker`;

/** Checks the host's engine. A conflicting one is refused, never removed. `asRoot` prefixes a root command there. */
export function evaluateEngine(host: HostFacts, spec: EngineSpec, asRoot: Command): EngineVerdict {
  if (spec.kind === 'none') return { do: 'keep' };
  const { engine, units, packages } = host;
  const refuse = (reason: string, hint: HintInput): EngineVerdict => ({ do: 'refuse', reason, hint });
  const masked = ['docker.service', 'docker.socket'].filter((name) => units.get(name)?.load === 'masked');
  if (masked.length > 0) return refuse('Docker Engine is masked in systemd', cmd`${asRoot} systemctl unmask ${masked}`);
  if (isPodman(host))
    return refuse(
      'Podman is installed in place of Docker and does not support swarm mode',
      cmd`${asRoot} ${packages.has('podman-docker') ? removeCommand(host, 'podman-docker') : cmd`unlink /var/run/docker.sock`}`,
    );
  const unit = unitOf(host);
  if (!engine.running.some(({ uid }) => uid === 0)) return evaluateStopped(host, spec, asRoot);
  if (engine.socket === null)
    return refuse('Docker Engine is not listening on /var/run/docker.sock', cmd`${asRoot} cat /etc/docker/daemon.json`);
  return unit !== null && !startsAtBoot(host, unit) ? { do: 'start', unit } : clientOf(host, spec);
}

/** Decides what to do if the system engine is not running. */
function evaluateStopped(host: HostFacts, spec: EngineSpec, asRoot: Command): EngineVerdict {
  const { program, running } = host.engine;
  const unit = unitOf(host);
  const isPartlyInstalled = [...host.packages.values()].some((status) => status !== 'installed');
  const [rootless] = running;
  if (rootless !== undefined) {
    const reason = `Docker Engine runs rootless (user ${rootless.uid}), but swarm mode requires the system engine`;
    // A rootless engine and the system engine can coexist, but the user must choose to add the system engine.
    const command = unit === null ? installCommand(host, 'docker.io') : cmd`systemctl enable --now docker`;
    return { do: 'refuse', reason, hint: cmd`${asRoot} ${command}` };
  }
  // Finish an interrupted installation. The step waits if the package manager is still running.
  if (isPartlyInstalled) return install(host, spec, asRoot);
  if (unit !== null) return { do: 'start', unit };
  if (program !== null) {
    const reason = `${program} is installed, but no systemd service starts it`;
    return { do: 'refuse', reason, hint: cmd`${asRoot} systemctl status docker` };
  }
  return install(host, spec, asRoot);
}

/** Decides how to install a missing engine. */
function install(host: HostFacts, spec: EngineSpec, asRoot: Command): EngineVerdict {
  if (spec.installUrl !== '')
    return { do: 'install', recipe: { installer: 'script', packages: [], client: null, repository: null }, only: null };
  const hasPackages = (fromDocker: boolean): boolean => typeof recipeOf(host, fromDocker) !== 'string';
  // Rocky Linux and AlmaLinux have no engine of their own.
  const isDockerCe = spec.source === 'docker-ce' || (!hasPackages(false) && hasPackages(true));
  const isOtherUsable = hasPackages(!isDockerCe) && conflictsOf(host, !isDockerCe).length === 0;
  const useOther = isDockerCe ? USE_DISTRO_ENGINE : USE_DOCKER_CE;

  const recipe = recipeOf(host, isDockerCe);
  if (typeof recipe === 'string') {
    const manualCommand = host.packager === 'pacman' ? cmd`pacman -Sy --noconfirm docker` : cmd`cat /etc/os-release`;
    return {
      do: 'refuse',
      reason: recipe,
      hint: hasPackages(!isDockerCe) ? useOther : cmd`${asRoot} ${manualCommand}`,
    };
  }

  const conflicting = conflictsOf(host, isDockerCe);
  if (conflicting.length === 0) return { do: 'install', recipe, only: null };
  return {
    do: 'refuse',
    reason: `installing ${isDockerCe ? 'docker-ce' : "the distribution's Docker Engine"} would remove the installed ${conflicting.join(' and ')}`,
    hint: isOtherUsable ? useOther : cmd`${asRoot} ${removeCommand(host, conflicting)}`,
  };
}

/** Docker's packages conflict with the distribution's. Installing one set would remove the other. */
function conflictsOf({ packages }: HostFacts, isDockerCe: boolean): string[] {
  const others = isDockerCe ? ['docker.io', 'docker-cli', 'containerd', 'runc'] : ['containerd.io', 'docker-ce-cli'];
  return others.filter((name) => packages.has(name));
}

/** Returns the engine packages for this system, or the reason why there are none. */
function recipeOf({ family, packager, system }: HostFacts, isDockerCe: boolean): InstallRecipe | string {
  const is = (...names: string[]): boolean => names.some((name) => family.includes(name));
  const installer = packager === 'apt-get' ? 'apt' : packager === 'yum' ? 'dnf' : packager;
  if (installer !== 'apt' && installer !== 'dnf' && installer !== 'zypper')
    return `${system} has no supported package manager (apt, dnf, zypper)`;
  if (isDockerCe) {
    const repository =
      installer === 'apt'
        ? is('ubuntu')
          ? 'ubuntu'
          : 'debian'
        : installer === 'zypper' || family[0] === 'amzn'
          ? null
          : family[0] === 'fedora' || family[0] === 'rhel'
            ? family[0]
            : 'centos';
    return repository === null
      ? `Docker publishes no packages for ${system}`
      : { installer, packages: ['docker-ce', 'containerd.io'], client: 'docker-ce-cli', repository };
  }
  const distroRecipe = (...packages: string[]): InstallRecipe => ({
    installer,
    packages,
    client: 'docker-cli',
    repository: null,
  });
  if (installer === 'apt') return distroRecipe('docker.io');
  if (installer === 'zypper' || family[0] === 'amzn') return distroRecipe('docker');
  return family[0] === 'fedora' ? distroRecipe('moby-engine') : `${system} has no Docker Engine package`;
}

/** Whether the engine needs `kernel-modules-extra`, as on RHEL 10 and its rebuilds. Fedora is numbered differently. */
export function needsExtraModules({ family, release }: HostFacts): boolean {
  const isEnterprise = family.some((name) => ['rhel', 'centos', 'rocky', 'almalinux', 'ol'].includes(name));
  return isEnterprise && family[0] !== 'fedora' && (release ?? 0) >= 10;
}

/** Installs a missing `docker` command for a running engine, as on Debian 13 without recommended packages. */
function clientOf(host: HostFacts, spec: EngineSpec): EngineVerdict {
  if (host.engine.client !== null || !host.packages.has('docker.io')) return { do: 'keep' };
  const recipe = recipeOf(host, false);
  return typeof recipe === 'string' || spec.kind === 'none'
    ? { do: 'keep' }
    : { do: 'install', recipe: { ...recipe, packages: [] }, only: 'client' };
}

const UNITS = ['docker.service', 'snap.docker.dockerd.service'] as const;

/** Returns the unit that starts the engine, or null. */
function unitOf({ units }: HostFacts): string | null {
  return UNITS.find((name) => units.get(name)?.load === 'loaded') ?? null;
}

/** Whether the engine starts after a reboot, directly or through socket activation. */
function startsAtBoot({ units }: HostFacts, unit: string): boolean {
  const isOn = (name: string): boolean => !['disabled', undefined].includes(units.get(name)?.file);
  return isOn(unit) || (unit === 'docker.service' && isOn('docker.socket'));
}

function isPodman({ engine, packages }: HostFacts): boolean {
  return packages.has('podman-docker') || (engine.socket?.includes('podman') ?? false);
}

const removeCommand = ({ packager }: HostFacts, names: string | readonly string[]): Command =>
  cmd`${packager ?? 'apt-get'} remove -y ${names}`;
const installCommand = ({ packager }: HostFacts, name: string): Command =>
  cmd`${packager ?? 'apt-get'} install -y ${name}`;

/** Known bugs of the host's engine version, and settings that this version treats differently. */
export function versionWarnings(engine: HostFacts['engine'], spec: EngineSpec): string[] {
  const config = effectiveConfig(engine, spec);
  return [...hostEngineWarnings(engine.version, config), ...imageStoreWarnings(engine, config)];
}

/** Returns warnings about the installed engine. They do not include the machine's name. */
export function engineWarnings({ engine }: HostFacts, spec: EngineSpec): string[] {
  if (spec.kind === 'none') return [];
  const system = engine.running.find(({ uid }) => uid === 0);
  return [
    ...versionWarnings(engine, spec),
    ...(system?.program.startsWith('/snap/') === true
      ? ['Docker Engine is installed as a snap and updates itself, so belt does not manage it']
      : []),
  ];
}
