/** Parses Docker Engine package versions and selects one of those available. Pure. */
import { compareEngines, withoutEpoch } from '../../bootstrap/engine-numbers.ts';
import { BeltError, cmd } from '../../errors.ts';

export { compareEngines, withoutEpoch };

/** The engine packages that a machine reports. */
export interface EngineOffer {
  /** `docker.io`, `docker-ce`, `moby-engine` or `docker`; null where the machine has neither apt nor dnf. */
  readonly package: string | null;
  /** The installed package version, possibly from another source. Empty if none is installed. */
  readonly installed: string;
  /** Installed packages from another source that this package replaces. */
  readonly replaces: readonly string[];
  /** The version of the running daemon. Empty if it does not respond. */
  readonly running: string;
  /** Whether the package is held at its version. */
  readonly held: boolean;
  /** The available versions, newest first. */
  readonly offered: readonly string[];
  /** Set when containerd or runc has an update, or a daemon still runs a program that was replaced. */
  readonly needsPatch?: true;
  /** Set when dockerd's flags list insecure registries without the cluster's image store. */
  readonly hasRegistryFlags?: true;
}

export function readOffer(text: string): EngineOffer {
  const lines = text.split('\n').map((line) => /^(\w+) ?(.*)$/.exec(line) ?? []);
  const all = (key: string): string[] => lines.flatMap(([, name, value = '']) => (name === key ? [value.trim()] : []));
  const one = (key: string): string => all(key)[0] ?? '';
  return {
    package: /^(docker\.io|docker-ce|moby-engine|docker)$/.exec(one('package'))?.[0] ?? null,
    installed: one('installed'),
    replaces: all('goes'),
    running: one('running'),
    held: one('held') !== '',
    offered: [...new Set(all('offered'))],
    ...(one('outdated') === '' && one('replaced') === '' ? {} : { needsPatch: true }),
    ...(one('registries') === '' ? {} : { hasRegistryFlags: true }),
  };
}

/** Returns the newest available version that equals `wanted` or starts with it (`26`, `26.1`). Throws `usage`. */
export function chooseVersion(machine: string, offer: EngineOffer, wanted: string): string {
  const matches = (version: string): boolean => {
    const rest = withoutEpoch(version);
    return version === wanted || rest === wanted || (rest.startsWith(wanted) && !/^\d/.test(rest.slice(wanted.length)));
  };
  const found = offer.offered.find(matches);
  if (found !== undefined) return found;
  const examples = offer.offered.slice(0, 5).join(', ');
  throw new BeltError(
    'usage',
    offer.package === null
      ? `Cannot change the Docker Engine version on ${machine}: apt or dnf is required`
      : `${offer.package} ${wanted} not found in the package repositories of ${machine}${examples === '' ? '' : ` (available: ${examples})`}`,
    { hint: cmd`belt cluster config` },
  );
}

/** Whether `running` is older than every version that matches `wanted` (`26.1`). False if `running` is unknown. */
export function isOlderThan(running: string, wanted: string): boolean {
  const parts =
    withoutEpoch(wanted)
      .match(/^\d+(\.\d+)*/)?.[0]
      .split('.').length ?? 0;
  return running !== '' && compareEngines(running.split('.').slice(0, parts).join('.'), wanted) < 0;
}
