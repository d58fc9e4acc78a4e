/** Records the results of a bootstrap, locally and in the cluster. */
import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import type { Outcome } from '../../errors.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { together } from '../../concurrency/together.ts';
import { recordCertificates } from './record-certificates.ts';
import type { SwarmAccess } from './access.ts';

interface RecordOptions {
  readonly dryRun?: boolean | undefined;
  /** False if the caller has just searched for a swarm and found none. A join records the certificate later. */
  readonly mayHaveSwarm?: boolean;
}

/** Pins the keys of bootstrapped agents, and records their certificates and versions in the cluster. */
export async function recordBootstrapped(
  access: SwarmAccess,
  outcomes: readonly Outcome<Bootstrapped>[],
  { dryRun = false, mayHaveSwarm = true }: RecordOptions = {},
): Promise<void> {
  const { swarm } = access;
  if (!dryRun) access.onBootstrapped?.(outcomes);

  // A manager whose host had another identity has lost its state, so no start or repair brings that manager back.
  const reset = outcomes.filter((one) => one.ok && one.value.planned.some(({ step }) => step === 'identity'));
  if (!dryRun && reset.length > 0) swarm.cache.forgetDestroyed(reset.map(({ name }) => name));

  const agents = outcomes.flatMap((outcome) =>
    outcome.ok && outcome.value.agentKey !== null
      ? [{ machine: outcome.name, key: outcome.value.agentKey, expires: outcome.value.certificateExpires }]
      : [],
  );
  swarm.cache.learnAgents(agents);
  const signed = outcomes.flatMap((one) => (one.ok && one.value.signed !== null ? [one.value.signed] : []));
  const recordSigned = async (): Promise<void> => {
    if (signed.length === 0) return;
    if (mayHaveSwarm) await recordCertificates(access, signed);
    // A machine outside the swarm receives the revocation list with any call.
    if (swarm.cache.revoked.length > 0) await swarm.healths(agents.map(({ machine }) => machine));
  };
  const updated = outcomes.flatMap((one) =>
    one.ok && one.value.planned.some(({ step }) => step === 'agent') ? [one.name] : [],
  );
  await together(recordSigned(), dryRun ? null : recordReleases(access, updated));
}

/** Records the versions of updated agents. If the cluster cannot accept writes, the next update records them. */
async function recordReleases({ swarm, limit, signal }: SwarmAccess, renewed: readonly string[]): Promise<void> {
  if (renewed.length === 0 || swarm.cache.managers.length === 0) return;
  const rows = await swarm.cluster('cluster.nodes', {}).then(
    ({ nodes }) => nodes.filter(({ name }) => renewed.includes(name)),
    () => [],
  );
  const record = async ({ name: node, agentVersion: recorded }: (typeof rows)[number]): Promise<void> => {
    const { agentVersion } = await swarm.node(node, 'node.facts', {});
    if (agentVersion !== recorded) await swarm.cluster('nodes.release', { node, agentVersion });
  };
  await runAll(rows, record, { limit, signal, nameOf: ({ name }) => name });
}
