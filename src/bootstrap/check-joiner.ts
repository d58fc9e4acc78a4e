/** The bootstrap's checks for a server that is about to join. Any login will do, so the cluster's key is not required. */
import { renderShell } from '../files/template.ts';
import type { HostDemands } from './desired-state.ts';
import { type Facts, parseFacts } from './facts.ts';
import { offeredScript, refuseUnavailable, requiredPackages } from './offered-packages.ts';
import { requireSuitableHost } from './preflight.ts';

export interface JoinerCheck {
  /** Runs a script as root, and returns its output. */
  readonly run: (script: string) => Promise<string>;
  readonly demands: HostDemands;
  readonly usesMesh: boolean;
  readonly now: () => number;
}

const valuesOf = (output: string, word: string): string[] =>
  output.split('\n').flatMap((line) => (line.startsWith(`belt: ${word} `) ? line.slice(`belt: ${word} `.length) : []));

async function readFacts({ run, demands, now }: JoinerCheck): Promise<Facts> {
  const awaiting = renderShell('bootstrap/await-preparation.sh', { is_dry_run: 'yes' });
  const scripts = ['instance', 'survey', 'probe'].map((name) => renderShell(`bootstrap/${name}.sh`));
  const startedAt = now();
  const lines = valuesOf(await run(awaiting + scripts.join('')), 'fact');

  const withSkew = (line: string): string =>
    line.replace(/^clock (\d{1,12})$/, (_, seconds) => `ahead ${Math.round(Number(seconds) * 1000 - startedAt)}`);
  return parseFacts(demands.machine, lines.map(withSkew));
}

/** The steps that have preconditions, and that may have something to do. */
function stepsOf({ runtime, agentOf }: Facts, { demands: { engine }, usesMesh }: JoinerCheck): Set<string> {
  const steps = new Set<string>();
  if (runtime === null) steps.add('runtime');
  if (agentOf === null) steps.add('agent').add('certificate');
  if (engine.kind === 'none') return steps;

  steps.add('engine').add('engine-config');
  if (usesMesh) steps.add('mesh');
  if (engine.nfs === true) steps.add('nfs');
  return steps;
}

/** Changes nothing. Throws `unfit_host` with what the server's owner has to provide. */
export async function checkJoiner(check: JoinerCheck): Promise<void> {
  const { run, demands } = check;
  const facts = await readFacts(check);
  const steps = stepsOf(facts, check);
  requireSuitableHost(facts, demands, steps);

  const packages = requiredPackages(facts, demands, steps);
  if (packages.length === 0) return;

  const tools = `R=\nsay() { printf 'belt: %s\\n' "$*"; }\n${renderShell('bootstrap/act.sh')}`;
  const unavailable = valuesOf(await run(tools + offeredScript(packages, demands)), 'unavailable');
  refuseUnavailable(
    facts,
    demands,
    packages.filter((name) => unavailable.includes(name)),
  );
}
