/** Inspects, installs and repairs Docker Engine over SSH, using the machine's package manager. */
import { cmd } from '../../errors.ts';
import { dockerKey } from '../../bootstrap/steps/engine.ts';
import type { Machine } from '../../machines/machine.ts';
import { renderShell } from '../../files/template.ts';
import { type EngineOffer, readOffer } from './engine-version.ts';
import { runScript } from '../client/machine-script.ts';
import type { SwarmAccess } from '../client/access.ts';
import { repositoryHint, withRuntimes } from './system-packages.ts';
import { eraseState } from '../../planning/steps/grants.ts';

/** Timeouts for listing and installing packages, in ms. */
const TIMEOUT_MS = { check: 300_000, install: 900_000 } as const;

const run = (access: SwarmAccess, machine: Machine, script: string, ms: number): Promise<string> =>
  runScript(access, machine, {
    script,
    ms,
    action: 'update Docker Engine',
    hint: cmd`belt logs --unit engine ${machine.name}`,
  });

/** Moves aside a corrupt swarm directory that stops the engine from starting. Only for a node that has left. */
export async function moveSwarmAside(access: SwarmAccess, machine: Machine): Promise<void> {
  access.grants.require([eraseState(machine)]);
  if (machine.driver !== 'local')
    await run(access, machine, renderShell('engine/set-swarm-aside.sh'), TIMEOUT_MS.check);
}

/** The source of the engine's packages: the distribution's repository or Docker's. */
export type EngineSource = 'docker.io' | 'docker-ce';

/** Returns the shell code that adds Docker's repository, if `source` requires it. */
function addSourceScript(source: string | null): string {
  if (source !== 'docker-ce') return '';
  const prelude = ['begin() { :; }', 'fresh() { rm -f "$1"; new=$1; shift; "$@" >"$new"; }', 'R=', dockerKey('')];
  const system = `repository=$(. /etc/os-release && case "$ID $ID_LIKE" in *ubuntu*) echo ubuntu ;; *) echo debian ;; esac)`;
  return `${[...prelude, system].join('\n')}\n${renderShell('bootstrap/docker-source.sh')}`;
}

/** Reads the installed, running and available versions. A null `source` means that of the installed engine. */
export async function engineOffer(
  access: SwarmAccess,
  machine: Machine,
  source: EngineSource | null,
): Promise<EngineOffer> {
  const variables = { package: source ?? '' };
  const isDnf = '! command -v apt-get >/dev/null 2>&1 && command -v dnf >/dev/null 2>&1';
  const byApt = `${addSourceScript(source)}${renderShell('engine/offers.sh', variables)}`;
  const script = withRuntimes(
    `${renderShell('engine/registry-flags.sh')}if ${isDnf}; then\n${renderShell('engine/offers-dnf.sh', variables)}exit\nfi\n${byApt}`,
    'look',
  );
  const request = { script, ms: TIMEOUT_MS.check, action: 'check for engine updates', hint: repositoryHint(machine) };
  return readOffer(await runScript(access, machine, request));
}

/**
 * Installs the package in place of those in `goes`, restarts the daemon, and patches containerd and runc. Returns the
 * version of the running daemon.
 */
export async function installEngine(
  access: SwarmAccess,
  machine: Machine,
  wanted: { readonly package: string; readonly version: string; readonly replaces: readonly string[] },
): Promise<string> {
  const { version, replaces } = wanted;
  const install = renderShell('engine/upgrade.sh', { package: wanted.package, version, goes: replaces.join(' ') });
  const script = withRuntimes(`${addSourceScript(wanted.package)}${install}`, 'update');
  const output = await run(access, machine, script, TIMEOUT_MS.install);
  // The login profile may have printed other lines first.
  return output.trim().split('\n').at(-1) ?? '';
}
