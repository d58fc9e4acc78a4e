/** Recovery advice for when no manager can read Docker's node list. Pure. */
import type { EngineReport } from '../protocol/engine-report.ts';

/** `managers` are the reachable ones, where recovery starts. `isNew`: it may clear by itself, unlike an expiry. */
export function unreadableSwarmAdvice(
  why: string,
  managers: readonly { readonly id: string; readonly name: string }[],
  reports: ReadonlyMap<string, Pick<EngineReport, 'isManager' | 'expired'>>,
  isNew: boolean,
): string {
  const message = `this manager cannot read Docker's Swarm state: ${why}`;
  if (managers.some(({ id }) => reports.get(id)?.isManager === true))
    return isNew ? message : `${message}; if Docker has lost quorum for good, run: belt swarm rebuild`;
  // The manager that wrote last has every acknowledged write.
  const lastWriteAt = ({ id }: { readonly id: string }): number => reports.get(id)?.expired ?? 0;
  const last = managers.filter((one) => lastWriteAt(one) > 0).toSorted((a, b) => lastWriteAt(b) - lastWriteAt(a))[0];
  if (last === undefined) return message;
  return `Docker's Swarm certificates expired while the swarm was stopped. To recover, run: belt swarm rebuild --from ${last.name} --force`;
}
