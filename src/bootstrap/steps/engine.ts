import { assert } from '../../errors.ts';
import { type EngineVerdict, evaluateEngine, needsExtraModules, type InstallRecipe } from '../evaluate-engine.ts';
import { readTemplate, renderShell, type Variables } from '../../files/template.ts';
import type { Deed, BootstrapStep } from '../step.ts';
import type { EngineSpec } from '../desired-state.ts';
import type { HostFacts } from '../host-facts.ts';

/** Who signs Docker's own packages: for apt, and for dnf. */
const DOCKER_KEYS = '9DC858229FC7DD38854AE2D88D81803C0EBFCD88 060A61C51B558A7F742B77AAC52FEB6B621E9F35';

/**
 * Docker Engine: installed where none is, started where it is off. One that works is left alone, and nothing is ever
 * removed for it.
 */
export const engine = {
  id: 'engine',
  check: ({ host }, wanted) => {
    if (host === null) return null;
    const verdict = evaluateEngine(host, wanted.engine, wanted.asRoot);
    const modules = needsExtraModules(host) ? ', with kernel-modules-extra for the running kernel' : '';
    if (verdict.do === 'install') return `${describe(verdict.recipe, verdict.only)}${modules}`;
    if (verdict.do === 'start') return `enable and start Docker Engine${modules}`;
    return verdict.do === 'keep' ? null : 'set up Docker Engine';
  },
  usesRuntime: ({ host, lacksLibatomic }, wanted) => {
    // The runtime's step uses the package manager too, and a host on which that fails must stay unchanged.
    if (lacksLibatomic) return true;

    // Node.js downloads and checks the signing key of Docker's repository.
    const verdict = host === null ? null : evaluateEngine(host, wanted.engine, wanted.asRoot);
    return verdict?.do === 'install' && verdict.recipe.repository !== null;
  },
  act: ({ host }, wanted) => {
    assert(host !== null, 'a machine without a host of its own has no engine');
    const verdict = evaluateEngine(host, wanted.engine, wanted.asRoot);
    assert(verdict.do === 'install' || verdict.do === 'start', 'what is refused is refused before');
    return engineDeed(host, verdict, wanted.engine);
  },
} satisfies BootstrapStep;

export function engineDeed(
  host: HostFacts,
  verdict: Extract<EngineVerdict, { do: 'install' | 'start' }>,
  spec: EngineSpec,
): Deed {
  const start = renderShell('bootstrap/engine-start.sh', {
    unit: verdict.do === 'start' ? verdict.unit : 'docker.service',
  });
  const modules = needsExtraModules(host) ? renderShell('bootstrap/kernel-modules.sh') : '';
  if (verdict.do === 'start') return { script: `${modules}${start}`, payload: [] };

  const { script, payload } = installation(verdict.recipe, spec);
  return { script: verdict.only === 'client' ? `${script}finish\n` : `${script}${modules}${start}`, payload };
}

function describe({ installer: by, packages, repository }: InstallRecipe, only: 'client' | null): string {
  if (only === 'client') return 'install the Docker CLI';
  if (by === 'script') return 'install Docker Engine from engine_install_url';
  return `install Docker Engine (${packages[0]}${repository === null ? '' : " from Docker's repository"})`;
}

function installation(recipe: InstallRecipe, { version, installUrl }: EngineSpec): Deed {
  if (recipe.installer === 'script') {
    const script = renderShell('bootstrap/engine-script.sh', { install_url: installUrl, version });
    return { script: renderShell('system/cloud-init.sh') + script, payload: [] };
  }
  const words = { step: 'engine', packages: recipe.packages.join(' '), client: recipe.client ?? '', version };
  return { script: packagesScript(recipe.installer === 'apt', words, recipe.repository), payload: [] };
}

/** The shell words that have the system's package manager, apt or another, install what `words` name. */
export function packagesScript(isApt: boolean, words: Variables, repository: string | null): string {
  const source =
    repository === null
      ? 'repository=\n'
      : `${dockerKey(repository)}${isApt ? renderShell('bootstrap/docker-source.sh') : ''}`;
  const manager = isApt
    ? `${renderShell('system/apt.sh')}${renderShell('bootstrap/apt-tools.sh')}${renderShell('bootstrap/engine-apt.sh')}`
    : renderShell('bootstrap/engine-rpm.sh');
  return `${renderShell('system/cloud-init.sh')}${renderShell('bootstrap/packages.sh', words)}${source}${manager}`;
}

/** The shell words that fetch the key of Docker's own repository. */
export function dockerKey(repository: string): string {
  return renderShell('bootstrap/engine-packages.sh', {
    repository,
    key_program: readTemplate('bootstrap/signing-key.mjs'),
    fingerprints: DOCKER_KEYS,
  });
}
