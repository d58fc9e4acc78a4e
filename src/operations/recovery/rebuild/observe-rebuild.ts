/** Reads what the plan of a rebuild depends on. It changes nothing, except that it starts stopped engines. */
import { setTimeout as sleep } from 'node:timers/promises';

import { monotonicMs } from '../../../concurrency/clock.ts';
import { hasLeader, planRebuild } from '../../../planning/recovery/rebuild-plan.ts';
import { isElecting, nameMembers, noSwarm, type Survey } from '../../../planning/swarm/survey.ts';
import type { ClusterState } from '../../../state/state.ts';
import type { SwarmAccess } from '../../../swarm/client/access.ts';
import { readLostManagers, recordedManagers } from '../../../swarm/records/lost-managers.ts';
import { readFormerGroups, readFormerMachines } from '../former-machines.ts';
import { requireMachines } from '../../../workspace/machines.ts';
import { ANSWER_MS } from '../../../workspace/silence-watch.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { type ObservedRebuild, type RebuildChoice, rebuildInput, type SeenManagers } from './decide-rebuild.ts';
import { findDockerLoss } from './docker-loss.ts';

/** How often, and how many times, to poll managers that have a quorum before they count as leaderless. */
const POLL = { everyMs: 500, maxAttempts: 6 } as const;

async function settledSurvey({ swarm, signal }: SwarmAccess, { force }: RebuildChoice): Promise<Survey> {
  let survey = await swarm.census();
  for (let polls = 0; isElecting(survey) && !force && polls < POLL.maxAttempts; polls += 1) {
    await sleep(POLL.everyMs, undefined, { signal });
    swarm.forgetSurvey();
    survey = await swarm.census();
  }
  return survey;
}

interface Observing {
  readonly access: SwarmAccess;
  readonly state: ClusterState;
  readonly choice: RebuildChoice;
  /** An outdated observation. Its verdict on Docker is kept, because that takes an election. The agents check again. */
  readonly earlier?: ObservedRebuild | null;
}

async function observeManagers(
  ws: WorkspaceView,
  { access, state, choice, earlier }: Observing,
): Promise<SeenManagers> {
  const { swarm } = access;
  const { from = null, force } = choice;
  const names = Object.keys(state.machines);

  // Read before any agent is asked, so that an answer cannot influence who is trusted.
  const { managers: remembered, epoch } = swarm.cache;
  const [healths] = await Promise.all([swarm.healths(names, ANSWER_MS), swarm.census()]);
  const answers = nameMembers(healths, remembered);
  const survey = await settledSurvey(access, choice);
  const isUntouched = swarm.cache.bootstrapped.length === 0 && Object.keys(state.hostKeys).length === 0;
  if (survey.voters.length === 0 && isUntouched) throw noSwarm();

  let dockerSource: string | null = null;
  if (hasLeader(survey) && !(force && from !== null))
    dockerSource = earlier ? earlier.dockerSource : await findDockerLoss(ws, access, { survey, from });

  const known = new Set(remembered.map(({ id }) => id));
  return { names, answers, survey, known, epoch, dockerSource };
}

/** Throws `unknown_machine`, `no_swarm`, and the refusals of `planRebuild()`. */
export async function observeRebuild(ws: WorkspaceView, observing: Observing): Promise<ObservedRebuild> {
  const { access, state, choice } = observing;
  const { swarm } = access;
  const spares = await requireMachines(ws, ws.cluster({ state }), choice.managers);
  const seen = await ws.during('look', 'checking the managers', null, () => observeManagers(ws, observing));

  // The plan says whose records count.
  const { survivor } = planRebuild(rebuildInput(seen, choice));
  const recorded = await recordedManagers(swarm, survivor.machine);
  const { lost } = choice.create === false && spares.length < 2 ? { lost: [] } : await readLostManagers(swarm);
  const unrecorded = [...recorded, ...lost].flatMap(({ name }) => (state.machines[name] === undefined ? name : []));
  const [forgotten, groups] =
    choice.create === false
      ? [[], {}]
      : await Promise.all([readFormerMachines(swarm, unrecorded), readFormerGroups(swarm)]);

  const destroyed = new Set(recorded.map(({ id }) => id).filter((id) => swarm.cache.isDestroyed(id)));
  return { ...seen, spares, recorded, lost, forgotten, groups, destroyed, at: monotonicMs() };
}
