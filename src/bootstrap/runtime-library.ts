/**
 * libatomic, the one library of Node.js that minimal systems lack. It comes from the host's package manager, before any
 * other change, so a host that cannot get it stays as it was.
 */
import { BeltError, type HintInput, isBeltError } from '../errors.ts';
import { renderShell } from '../files/template.ts';
import type { Conversation } from './conversation.ts';
import { type DesiredState, DIRECT, type HostDemands } from './desired-state.ts';
import type { Facts } from './facts.ts';
import type { HostFacts } from './host-facts.ts';
import type { StepTools } from './step.ts';

interface Blocker {
  readonly reason: string;
  readonly hint: HintInput;
}

/** The package's name, by package manager. */
const PACKAGES: Readonly<Record<string, string>> = {
  'apt-get': 'libatomic1',
  dnf: 'libatomic',
  yum: 'libatomic',
  zypper: 'libatomic1',
};

/** A package manager is silent while it works, and may first wait ten minutes for its lock. */
const INSTALL_MS = 900_000;

/** The script does nothing on a host that has the library. It selects the package manager itself, so it also runs at boot. */
export function libatomicScript(proxy: string | undefined): string {
  const packages = { step: 'runtime', packages: 'libatomic', client: '', version: '' };
  const functions = {
    open_packages: renderShell('system/cloud-init.sh') + renderShell('bootstrap/packages.sh', packages),
    open_apt: renderShell('system/apt.sh') + renderShell('bootstrap/apt-tools.sh'),
    install_rpm: renderShell('bootstrap/engine-rpm.sh'),
  };

  const definitions = Object.entries(functions).map(([name, body]) => `${name}() {\n${body}}\n`);
  return definitions.join('') + renderShell('bootstrap/runtime-library.sh', { proxy: proxy ?? '', direct: DIRECT });
}

/** Reports a host whose facts already show that the installation would fail. Pure. */
export function libatomicBlockers({ host, arch, lacksLibatomic }: Facts, desired: HostDemands): Blocker[] {
  if (host === null || !lacksLibatomic) return [];

  if (packageOf(host) === undefined) return [blocker(host, arch, `belt cannot install packages on ${host.system}`)];

  // A proxy does the resolving and connecting.
  if (host.usesProxy || desired.engine.proxy !== undefined) return [];
  const repository = host.unresolved ?? host.unreached;
  return repository === null ? [] : [blocker(host, arch, `the package repository ${repository} is unreachable`)];
}

/** Throws `unfit_host` with what the user has to provide if the package manager fails. */
export async function installLibatomic(
  conversation: Conversation,
  { host, arch }: Facts,
  desired: DesiredState,
  { signal, onStep }: Pick<StepTools, 'signal' | 'onStep'>,
): Promise<void> {
  try {
    await conversation.send(`${libatomicScript(desired.engine.proxy)}say installed\n`);
    for (;;) {
      const { word, rest } = await conversation.until(['begin', 'installed'], INSTALL_MS, signal);
      if (word === 'installed') return;
      onStep?.(rest);
    }
  } catch (error) {
    if (host === null || !isBeltError(error, 'remote_command')) throw error;

    const { machine } = desired;
    const cause = error.message.replace(`${machine}: bootstrap failed at runtime: `, '');
    const { reason, hint } = blocker(host, arch, `its installation failed (${cause})`);
    throw new BeltError('unfit_host', `Cannot bootstrap ${machine}: ${reason}`, { machine, hint, cause: error });
  }
}

const packageOf = ({ packager }: HostFacts): string | undefined => PACKAGES[packager ?? ''];

function blocker(host: HostFacts, arch: string, obstacle: string): Blocker {
  const name = packageOf(host);
  const what = name === undefined ? 'the package that has this library' : `the package ${name}`;
  return {
    reason: `Node.js requires libatomic.so.1, and ${obstacle}. Install ${what} for ${host.system} on ${arch}`,
    hint: {
      rerun: true,
      text: 'Without a mirror, download it on another computer, and copy it to the machine.',
    },
  };
}
