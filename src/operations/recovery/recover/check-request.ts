/** Validates every flag of `belt recover`, also one that today's plan does not use. A rehearsal must not pass with a typo. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../../errors.ts';
import { lostMachines } from '../../../planning/machines/deferred.ts';
import type { RecoveryFacts } from '../../../planning/recovery/recover/facts.ts';
import type { Stage } from '../../../planning/recovery/recover/plan.ts';
import {
  isWithinPlace,
  parseRelocations,
  ruleProblems,
  targetsFor,
} from '../../../planning/recovery/relocate-regions.ts';
import { readDeferred } from '../../../workspace/deferred-work.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { checkStoreFlags } from '../../backup-store/store-flags.ts';
import { parseAllowFrom } from '../operator-access.ts';
import { expandTarget } from '../../hosts/new-hosts.ts';
import { hopsToHost } from '../../hosts/routes.ts';
import type { RecoverRequest } from './request.ts';

/** Throws `usage`. It contacts nothing. */
export function checkRequest(ws: Workspace, { relocate = [], allowFrom, onto = [], backups }: RecoverRequest): void {
  parseRelocations(relocate);
  if (allowFrom !== undefined) parseAllowFrom(allowFrom);
  for (const host of onto.flatMap(expandTarget)) hopsToHost(ws, host);
  if (onto.length > 0 && relocate.length > 0) throw new BeltError('usage', '--onto and --relocate cannot be combined');

  checkStoreFlags(ws, backups);
  const { identity = '-' } = backups;
  if (identity !== '-' && !existsSync(path.resolve(ws.ports.cwd, identity)))
    throw new BeltError('usage', `Key file ${identity} not found`, { hint: cmd`ls -l ${identity}` });
}

/** Throws `usage` for a `--relocate` rule that fits no machine of the cluster. */
export function checkRules(
  ws: Workspace,
  texts: readonly string[],
  facts: RecoveryFacts,
  stages: readonly Stage[],
): void {
  // These know the places of machines that no longer have a record, and check the rules themselves.
  if (facts.unfinishedRelocation.length > 0 || stages.some(({ kind }) => kind === 'restore')) return;

  const lost = lostMachines(readDeferred(ws)).map(({ machine }) => machine);
  const current = facts.nodes.map(({ datacenter }) => datacenter);
  const former = [...lost, ...Object.values(ws.cluster().state.machines)].map(({ datacenter }) => datacenter);

  // The rerun of a finished recovery finds the cluster in its targets.
  const rules = parseRelocations(texts);
  const isInTarget = (place: string): boolean =>
    rules.some((rule) => targetsFor(rule, place).some((target) => isWithinPlace(place, target)));
  if (stages.length === 0 && current.some(isInTarget)) return;

  const problems = ruleProblems(rules, [...current, ...former]);
  if (problems.length > 0) throw new BeltError('usage', problems.join('\n'), { hint: cmd`belt ls` });
}
