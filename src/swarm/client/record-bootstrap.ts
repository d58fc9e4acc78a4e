/** Records the results of a bootstrap, locally and in the cluster. */
import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import type { Outcome } from '../../errors.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { recordCertificates } from './record-certificates.ts';
import type { SwarmAccess } from './access.ts';

/** Pins the keys of bootstrapped agents, and records their certificates and versions in the cluster. */
export async function recordBootstrapped(
  access: SwarmAccess,
  outcomes: readonly Outcome<Bootstrapped>[],
  dryRun = false,
): Promise<void> {
  const { swarm } = access;
  const met = outcomes.flatMap((outcome) =>
    outcome.ok && outcome.value.agentKey !== null
      ? [{ machine: outcome.name, key: outcome.value.agentKey, expires: outcome.value.certificateExpires }]
      : [],
  );
  swarm.cache.learnAgents(met);
  const signed = outcomes.flatMap((one) => (one.ok && one.value.signed !== null ? [one.value.signed] : []));
  if (signed.length > 0) await recordCertificates(access, signed);
  // Who speaks to a bare machine tells it what is revoked.
  if (signed.length > 0 && swarm.cache.revoked.length > 0) await swarm.healths(met.map(({ machine }) => machine));
  if (!dryRun)
    await recordReleases(
      access,
      outcomes.flatMap((one) => (one.ok && one.value.planned.some(({ step }) => step === 'agent') ? [one.name] : [])),
    );
}

/** Has the cluster know of new agents on its nodes. A swarm that cannot write now hears of it the next time. */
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
