/**
 * The script with which a new machine installs Docker, Node.js and its kernel settings at its first boot. Pure.
 *
 * The script consists of bootstrap's own steps. No operator reads the machine's facts then, so belt plans the steps for
 * a bare host of each known system, and the machine selects its own by /etc/os-release. Any other system, and any host
 * with traces of an engine, is left to the bootstrap, which always follows and does what is missing.
 */
import { gzipSync } from 'node:zlib';

import { renderFile, renderShell } from '../files/template.ts';
import { mayHoldCredential } from '../input/url-credentials.ts';
import { quoteWord } from '../quote.ts';
import type { EngineSpec } from './desired-state.ts';
import { DATA_ROOT, evaluateConfig } from './evaluate-config.ts';
import { evaluateEngine } from './evaluate-engine.ts';
import { type HostFacts, parseHost } from './host-facts.ts';
import { downloadScript, type PinnedRuntime, pinnedRuntime } from './runtime-download.ts';
import { libatomicScript } from './runtime-library.ts';
import type { Deed } from './step.ts';
import { engineDeed } from './steps/engine.ts';
import { configDeed } from './steps/engine-config.ts';
import { kernelDeed } from './steps/kernel.ts';
import { proxyDeed } from './steps/proxy.ts';

interface System {
  /** A shell pattern for `ID:MAJOR_VERSION`. */
  readonly pattern: string;
  /** The facts of one system that matches. All others that match get the same steps. */
  readonly id: string;
  readonly release: number;
  readonly packager: string;
}

const rebuilds = (releases: string): string =>
  ['rocky', 'almalinux', 'centos', 'ol'].map((id) => `${id}:${releases}`).join('|');

const SYSTEMS: readonly System[] = [
  { pattern: 'debian:*', id: 'debian', release: 13, packager: 'apt-get' },
  { pattern: 'ubuntu:*', id: 'ubuntu', release: 24, packager: 'apt-get' },
  { pattern: 'amzn:2023', id: 'amzn', release: 2023, packager: 'dnf' },
  { pattern: 'fedora:4[1-9]|fedora:[5-9]?', id: 'fedora', release: 41, packager: 'dnf' },
  { pattern: 'opensuse-leap:*|sles:*', id: 'sles', release: 15, packager: 'zypper' },
  { pattern: 'rhel:[89]', id: 'rhel', release: 9, packager: 'dnf' },
  { pattern: 'rhel:1?', id: 'rhel', release: 10, packager: 'dnf' },
  { pattern: rebuilds('[89]'), id: 'rocky', release: 9, packager: 'dnf' },
  { pattern: rebuilds('1?'), id: 'rocky', release: 10, packager: 'dnf' },
];

/** The options of other log drivers include tokens and passwords. */
const LOCAL_LOG_DRIVERS: readonly unknown[] = ['json-file', 'local', 'journald'];

export interface Preparation {
  readonly engine: EngineSpec;
  /** Null if machines cannot download Node.js. */
  readonly registry: string | null;
  /** Whether the user's own first boot may end with a reboot, which would interrupt the package manager. */
  readonly mayReboot?: boolean;
  /** Default: the pinned runtime. */
  readonly runtimeOf?: (arch: string) => PinnedRuntime;
}

/** Names the setting that may hold a secret, which user data must not contain. Null if there is none. */
export function secretSetting({ kind, proxy, installUrl, config = {} }: EngineSpec): string | null {
  if (proxy !== undefined && mayHoldCredential(proxy)) return 'machine_proxy';
  if (kind === 'none') return null;
  if (installUrl !== '' && mayHoldCredential(installUrl)) return 'engine_install_url';

  const mirrors = (config['registry-mirrors'] ?? []) as readonly string[];
  const sendsLogs = !LOCAL_LOG_DRIVERS.includes(config['log-driver'] ?? 'json-file');
  return mirrors.some(mayHoldCredential) || (sendsLogs && config['log-opts'] !== undefined) ? 'engine_config' : null;
}

/** The shell command for cloud-init's `bootcmd`. The script is compressed, because EC2 accepts only 16 KB. */
export function preparationCommand(preparation: Preparation): string {
  const archive = gzipSync(preparationScript(preparation), { level: 9 }).toString('base64');
  return renderShell('bootstrap/start-preparation.sh', { archive });
}

export function preparationScript(preparation: Preparation): string {
  const { engine } = preparation;
  const hasEngine = engine.kind !== 'none';
  const functions = {
    load_tools: renderShell('bootstrap/act.sh'),
    install_runtime: runtimeStep(preparation),
    set_kernel: inline(kernelDeed(renderFile('sysctl.conf'))),
    set_proxy: hasEngine && engine.proxy !== undefined ? inline(proxyDeed(engine.proxy)) : '',
    install_libatomic: libatomicScript(engine.proxy),
    install_engine: hasEngine ? engineSteps(engine) : '',
  };

  const definitions = Object.entries(functions).map(([name, body]) => `${name}() {\n${body || ':\n'}}\n`);
  const guard = preparation.mayReboot
    ? renderShell('system/first-boot.sh') + renderShell('bootstrap/unless-rebooting.sh')
    : '';
  return [
    guard,
    renderShell('bootstrap/second-shell.sh'),
    ...definitions,
    renderShell('bootstrap/preparation.sh'),
  ].join('');
}

/** A script reads its payload from standard input, which in a bootstrap is the SSH channel. */
function inline({ script, payload }: Deed): string {
  if (payload.length === 0) return script;

  const text = quoteWord(Buffer.concat(payload).toString());
  return `printf %s ${text} >"$state/input"\n{\n${script}} <"$state/input"\n`;
}

/** A `case` statement. Patterns with the same script share a branch. */
function shellCase(word: string, branches: readonly (readonly [pattern: string, script: string])[]): string {
  const lines = [...Map.groupBy(branches, ([, script]) => script)].map(
    ([script, same]) => `${same.map(([pattern]) => pattern).join('|')})\n${script};;\n`,
  );
  return `case ${word} in\n${lines.join('')}esac\n`;
}

function runtimeStep({ engine: { proxy }, registry, runtimeOf = pinnedRuntime }: Preparation): string {
  if (registry === null) return '';

  const scriptFor = (arch: string): string => downloadScript({ runtime: runtimeOf(arch), registry, proxy });
  return shellCase(
    '$(uname -m)',
    ['x86_64', 'aarch64'].map((arch) => [arch, scriptFor(arch)]),
  );
}

function engineSteps(spec: EngineSpec): string {
  return shellCase(
    '$(ID= VERSION_ID= && . "$R/etc/os-release" && echo "$ID:$VERSION_ID" | cut -d. -f1)',
    SYSTEMS.map((system) => [system.pattern, engineStepsOn(bareHost(system), spec)]),
  );
}

function bareHost({ id, release, packager }: System): HostFacts {
  const facts = { os: [`ID=${id}`, `VERSION_ID=${release}`], manager: [packager] };
  return parseHost(new Map(Object.entries(facts)), true);
}

/** Empty if a bootstrap would refuse the host. That bootstrap then explains why. */
function engineStepsOn(host: HostFacts, spec: EngineSpec): string {
  const verdict = evaluateEngine(host, spec, []);
  const config = evaluateConfig(host, spec, [], false);
  if (verdict.do !== 'install' || config.do !== 'write') return '';

  return [
    verdict.recipe.repository === null ? '' : 'require_runtime\n',
    inline(configDeed(config)),
    renderShell('bootstrap/boot-engine.sh', { data_root: String(spec.config?.['data-root'] ?? DATA_ROOT) }),
    inline(engineDeed(host, verdict, spec)),
  ].join('');
}
