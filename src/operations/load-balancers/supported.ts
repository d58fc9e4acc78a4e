/** Checks declared load balancers against what their clouds can provide. */
import { BeltError, failureIn } from '../../errors.ts';
import { wantedBalancers } from '../../planning/load-balancers/plan.ts';
import type { BalancerSet } from './balancer-set.ts';

/** Throws `config` with every reason. A cloud that does not answer is skipped, so that it stops no work on others. */
export async function requireSupported(set: BalancerSet): Promise<void> {
  const { declared } = set.stored;
  const problems: string[] = [];
  for (const wanted of wantedBalancers(declared)) {
    const cloud = await set.cloud(declared[wanted.name]?.driver ?? '');
    const reasons = await cloud.unsupported?.(wanted, set.ws.signal).catch((error: unknown) => failureIn(error) && []);
    for (const reason of reasons ?? []) problems.push(`load_balancers.${wanted.name} in ${wanted.region}: ${reason}`);
  }
  if (problems.length > 0)
    throw new BeltError('config', problems.join('\n'), { hint: 'Change load_balancers in the cluster file.' });
}
