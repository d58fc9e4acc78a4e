/** Checks that a host can get the packages that its bootstrap installs. A source that accepts connections may offer nothing. */
import { BeltError } from '../errors.ts';
import { renderShell } from '../files/template.ts';
import type { Conversation } from './conversation.ts';
import { DIRECT, type HostDemands } from './desired-state.ts';
import { evaluateEngine } from './evaluate-engine.ts';
import type { Facts } from './facts.ts';

const CHECK_MS = 300_000;

/** The packages that the planned steps take from the host's own sources. Pure. */
export function requiredPackages(facts: Facts, demands: HostDemands, planned: ReadonlySet<string>): string[] {
  const { host } = facts;
  const lacksLibatomic = planned.has('runtime') && facts.lacksLibatomic;
  // The other steps may add a repository on these hosts.
  if (host?.packager === 'dnf' || host?.packager === 'yum') return lacksLibatomic ? ['libatomic'] : [];
  if (host?.packager !== 'apt-get') return [];

  const packages = lacksLibatomic ? ['libatomic1'] : [];
  const engine = evaluateEngine(host, demands.engine, demands.asRoot);
  if (planned.has('engine') && engine.do === 'install' && engine.recipe.repository === null)
    packages.push(...engine.recipe.packages);
  if (planned.has('mesh') && !facts.hasMeshTools) packages.push('wireguard-tools', 'nftables');
  if (planned.has('nfs') && !facts.hasNfsClient) packages.push('nfs-common');
  return packages;
}

/** Requires the functions of `act.sh`. Prints `belt: unavailable NAME` for each package that the host cannot get. */
export const offeredScript = (packages: readonly string[], { engine }: HostDemands): string =>
  renderShell('bootstrap/offered-packages.sh', {
    packages: packages.join(' '),
    proxy: engine.proxy ?? '',
    direct: DIRECT,
  });

/** Throws `unfit_host` unless `unavailable` is empty. */
export function refuseUnavailable(
  { host, arch }: Facts,
  { machine }: HostDemands,
  unavailable: readonly string[],
): void {
  if (unavailable.length === 0) return;

  const names = unavailable.join(', ');
  throw new BeltError(
    'unfit_host',
    `Cannot bootstrap ${machine}: it requires ${names}, which none of its package sources offers. Install ${names} for ${host?.system} on ${arch}`,
    {
      machine,
      hint: {
        rerun: true,
        text: 'Without a mirror, download the packages on another computer, and copy them to the machine.',
      },
    },
  );
}

/** For a dry run. Throws `unfit_host` if the installation of libatomic would fail. */
export async function requireOfferedLibatomic(
  conversation: Conversation,
  facts: Facts,
  demands: HostDemands,
  signal: AbortSignal,
): Promise<void> {
  const packages = requiredPackages(facts, demands, new Set(['runtime']));
  if (packages.length === 0) return;

  await conversation.send(offeredScript(packages, demands));
  const { word } = await conversation.until(['unavailable', 'checked'], CHECK_MS, signal);
  if (word === 'unavailable') refuseUnavailable(facts, demands, packages);
}
