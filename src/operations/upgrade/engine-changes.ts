/** Plans and installs Docker Engine version changes. */
import { alwaysAdmitsLoopback } from '../../bootstrap/loopback-registries.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, type Outcome, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import { engineOffer, type EngineSource, installEngine } from '../../swarm/upgrade/engine-packages.ts';
import { chooseVersion, compareEngines, type EngineOffer, withoutEpoch } from '../../swarm/upgrade/engine-version.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import type { NodeChangeContext } from '../nodes/change-nodes.ts';

/** A package and version to install, in the package manager's notation. */
export interface EngineChange {
  readonly package: string;
  readonly version: string;
  /** Whether this is a downgrade. */
  readonly isDowngrade: boolean;
  /** Packages from another source that it replaces. */
  readonly replaces: readonly string[];
}

/** How many machines are handled concurrently. */
const CONCURRENCY = 10;

/**
 * Returns the change for each machine, except those that already run the version with patched containerd and runc.
 * Throws `usage` if the version is unavailable or the engine is not from a package, and `refused` for a held package.
 */
export async function engineChanges(
  { access }: NodeChangeContext,
  machines: readonly Machine[],
  wanted: string,
  source: EngineSource | null,
): Promise<ReadonlyMap<string, EngineChange>> {
  const offers = await runAll(machines, (machine) => engineOffer(access, machine, source), {
    limit: CONCURRENCY,
    signal: access.signal,
    nameOf: ({ name }) => name,
  });
  const changes = new Map<string, EngineChange>();
  for (const outcome of offers) {
    if (!outcome.ok) throw outcome.error;
    const { name, value: offer } = outcome;
    if (offer.package !== null && offer.installed === '') throw notFromPackageError(name, offer);
    const version = chooseVersion(name, offer, wanted);
    const { replaces } = offer;
    const isInstalled = replaces.length === 0 && version === offer.installed;
    if (isInstalled && compareEngines(version, offer.running) === 0 && offer.needsPatch !== true) continue;
    if (offer.held && !isInstalled) throw heldPackageError(name, offer);
    if (offer.hasRegistryFlags && !alwaysAdmitsLoopback(version)) throw registryFlagsError(name, version);
    const isDowngrade = compareEngines(version, offer.installed) < 0;
    changes.set(name, { package: offer.package ?? '', version, isDowngrade, replaces });
  }
  return changes;
}

function notFromPackageError(machine: string, { package: name, running }: EngineOffer): BeltError {
  const why = running === '' ? 'it is not installed' : `version ${running} was not installed from package ${name}`;
  return new BeltError('usage', `Cannot upgrade Docker Engine on ${machine}: ${why}`, {
    machine,
    hint: cmd`belt logs --unit engine ${machine}`,
  });
}

function heldPackageError(machine: string, { package: name }: EngineOffer): BeltError {
  return new BeltError('refused', `Package ${name} is held at its current version on ${machine}`, {
    machine,
    hint: cmd`belt exec ${machine} -- apt-mark showhold`,
  });
}

/** belt cannot repair this in daemon.json, because dockerd rejects a key that is also a flag. */
function registryFlagsError(machine: string, version: string): BeltError {
  const message = `With the --insecure-registry flags of dockerd on ${machine}, Docker Engine ${withoutEpoch(version)} could not pull uploaded images`;
  return new BeltError('refused', message, {
    machine,
    hint: {
      commands: [cmd`belt exec ${machine} -- systemctl cat docker.service`],
      text: 'Add --insecure-registry 127.0.0.0/8 to the flags, and restart Docker.',
    },
  });
}

/** Installs the changes concurrently, and verifies the version of each running daemon. */
export function changeEngines(
  access: SwarmAccess,
  machines: readonly Machine[],
  changes: ReadonlyMap<string, EngineChange>,
): Promise<Outcome[]> {
  const due = machines.filter(({ name }) => changes.has(name));
  const change = async (machine: Machine): Promise<void> => {
    const wanted = changes.get(machine.name);
    if (wanted === undefined) return;
    // The new engine must start with a daemon.json that admits the image store.
    if (!alwaysAdmitsLoopback(wanted.version))
      throwFailure(await bootstrapAll(access, [machine], { only: ['engine-config'] }, () => undefined));

    const running = await installEngine(access, machine, wanted);
    if (compareEngines(running, wanted.version) !== 0)
      throw new BeltError(
        'engine',
        `${machine.name} is running Docker Engine ${running} after ${wanted.version} was installed`,
        {
          machine: machine.name,
          hint: cmd`belt logs --unit engine ${machine.name}`,
        },
      );
  };
  return runAll(due, change, { limit: CONCURRENCY, signal: access.signal, nameOf: ({ name }) => name });
}

/** Describes a change of package source, which removes packages. */
export function describeSourceChange({ package: name, version, replaces }: EngineChange): string {
  return `replace ${replaces.join(', ')} with ${name} ${withoutEpoch(version)}, keeping /var/lib/docker`;
}
