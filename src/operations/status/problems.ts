/** The problems of the swarm itself: what its agents report, unreachable nodes and unfinished operations. */
import { cmd, type Command, formatCommand, RECOVER } from '../../hint.ts';
import { shellLine, type CheckResult, type Problem, warning } from '../../planning/problems/problem.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import type { AgentProblem } from '../../schemas/agent-problem.ts';
import { placeProblem, unreachablePlaces } from '../../planning/recovery/outages.ts';
import { readAbsentWorkers } from './absent-workers.ts';
import type { Answer } from '../../planning/swarm/survey.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import { journalOf, RESUME_MS } from '../../swarm/records/journal.ts';
import { isLeaseHeld } from '../../swarm/records/lease.ts';
import { describeUnfinished, unfinishedIn } from '../../swarm/records/unfinished.ts';
import {
  readNodeRows,
  readVitals,
  uncheckedOn,
  unreachableManagers,
  VITALS_NODES_MAX,
} from '../engines/node-readings.ts';
import { wrongClocks } from '../../planning/metrics/vitals.ts';
import { spanOf } from '../../range/counted.ts';
import { readStops } from '../../workspace/planned-stops.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { Machine } from '../../machines/machine.ts';
import { stoppedTest } from '../../planning/machines/stops.ts';
import { describeOwnSkew } from '../../swarm/client/clock-skew.ts';
import { readClockOffsets } from '../../swarm/client/clocks.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';

/** The maximum number of problems to report per agent. */
const PROBLEMS_MAX = 5;
/** The journal entries that a quick check searches for an unfinished operation. */
const JOURNAL_READ = 200;

/** Kinds that describe how the managers are placed, and no failure. */
const RISKS = ['quorum-at-risk', 'even-managers', 'datacenter', 'autolock'];
/** Kinds that the leader finds in Docker's list of nodes. */
const FROM_DOCKER = ['promoted', 'demoted', 'still-manager', 'former-manager', 'displaced', 'rejoining', 'unmanaged'];

const REMEDIES = new Map<string, (node: string) => Command>([
  ['entering-mesh', () => cmd`belt network migrate mesh`],
  ['leaving-mesh', () => cmd`belt network migrate private`],
  ['locked', (node) => cmd`belt --host ${node} docker swarm unlock`],
  ['autolock', () => cmd`belt swarm unlock-key --keep`],
  ['promoted', (node) => cmd`belt swarm promote ${node}`],
  ['rejoining', (node) => cmd`belt swarm leave ${node}`],
  ['unmanaged', () => cmd`belt swarm adopt --help`],
]);

function leaderProblem({ kind, name: reported, message }: AgentProblem): Problem {
  const name = reported?.replace(/^-|[^\w.:-]/g, '_').slice(0, 100);
  const subjectKind = kind === 'datacenter' || kind === 'unmanaged' ? kind : 'node';
  return {
    id: name === undefined ? `swarm/${kind}` : `swarm/${kind}/${name}`,
    severity: RISKS.includes(kind) ? 'notice' : 'warning',
    subject: name === undefined ? null : { kind: subjectKind, name },
    message,
    commands: [REMEDIES.get(kind)?.(name ?? '') ?? cmd`belt swarm status`],
  };
}

export const leaderCheck = {
  scopes: ['swarm'],
  run({ status }: Pick<CheckContext, 'status'>): CheckResult {
    const { reported } = status;
    const isBlind = reported.some(({ kind }) => kind === 'docker-state');
    const problemOf = (one: AgentProblem): Problem => {
      const isDeadEntry = one.kind === 'unmanaged' && status.engines?.down.includes(one.name ?? '');
      return isDeadEntry ? { ...leaderProblem(one), commands: [RECOVER] } : leaderProblem(one);
    };
    return {
      problems: reported.filter(({ kind }) => kind !== 'unreachable').map(problemOf),
      unknown: isBlind ? FROM_DOCKER.map((kind) => `swarm/${kind}`) : [],
    };
  },
} satisfies ProblemCheck;

export const readManagerHealths = ({ swarm, status }: CheckContext): Promise<readonly Answer[]> =>
  swarm.healths(status.managers.map(({ name }) => name));

/** A manager that Raft cannot reach may still answer, and report why. A command in its words is not trusted. */
export function problemsOfAgents(answers: readonly Answer[]): Problem[] {
  return answers.flatMap(({ machine, health }) => {
    const reported = health?.reported ?? [];
    const subject = { kind: 'node', name: machine };
    return reported
      .slice(0, PROBLEMS_MAX)
      .map(({ kind, message }) =>
        warning(`agent/${machine}/${kind}`, quoteMachine(machine, message), cmd`belt logs ${machine}`, subject),
      );
  });
}

/** If the leader has just heard from a manager that knows no leader, an election has begun since its report. */
export async function readElectionProblemIds({ read, status }: CheckContext): Promise<string[]> {
  const heard = status.managers.filter((one) => one.status !== 'unreachable');
  const reported = problemsOfAgents(await read(readManagerHealths)).map(({ id }) => id);
  return heard.map(({ name }) => `agent/${name}/no-leader`).filter((id) => reported.includes(id));
}

const agentCheck: ProblemCheck = {
  scopes: ['agent'],
  async run({ read, status }) {
    const answers = await read(readManagerHealths);
    const unseen = answers.filter(({ health }) => health === null || health.problems.length > PROBLEMS_MAX);
    const silent = status.managers.filter(
      (one) => one.status !== 'unreachable' && answers.some(({ machine, health }) => machine === one.name && !health),
    );
    const ofElection = await read(readElectionProblemIds);

    return {
      problems: problemsOfAgents(answers).filter(({ id }) => !ofElection.includes(id)),
      unknown: unseen.map(({ machine }) => `agent/${machine}`),
      unchecked: uncheckedOn(
        'agent',
        silent.map(({ name }) => name),
      ),
    };
  },
};

/** The unreachable nodes that an operator has stopped, which healing leaves alone. Null if the record is unreadable. */
async function stoppedProblems(
  { ws, swarm, status }: CheckContext,
  names: readonly string[],
): Promise<Problem[] | null> {
  const stops = await readStops(ws, swarm).catch(failureIn);
  if (isBeltError(stops)) return null;

  const unreachable = stops.filter(({ name }) => names.includes(name));
  const machines = unreachable.flatMap(({ name }) => swarm.machine(name) ?? []).filter(stoppedTest(stops));
  const isManager = ({ name }: Machine): boolean => status.managers.some((one) => one.name === name);
  const workers = compressNames(machines.filter((one) => !isManager(one)).map(({ name }) => name));
  const describe = (id: string, range: string, replace: Command): Problem => ({
    id: `stopped/${id}`,
    severity: 'notice',
    subject: null,
    message: `An operator stopped ${range} with belt. A stopped machine stays off until you start it, or replace it with ${formatCommand(replace)}`,
    commands: [RECOVER, replace],
  });

  const problems = machines.filter(isManager).map(({ name }) => describe(name, name, cmd`belt swarm replace ${name}`));
  if (workers !== '') problems.push(describe('workers', workers, cmd`belt rm ${workers}`));
  return problems;
}

/** How long a node that the managers miss may take to answer the operator, ms. */
const ANSWER_MS = 2_000;

/** A place whose nodes are all unreachable is their cause. If one of them answers the operator, it is a partition. */
async function unreachableProblems({ swarm, read }: CheckContext, names: readonly string[]): Promise<Problem[]> {
  const places = names.length > 1 ? [...unreachablePlaces(await read(readNodeRows), new Set(names))] : [];
  const samples = places.flatMap(([, nodes]) => nodes.slice(0, 3).map(({ name }) => name));
  const answers = samples.length === 0 ? [] : await swarm.healths(samples, ANSWER_MS);
  const answering = new Set(answers.flatMap(({ machine, health }) => (health === null ? [] : machine)));

  const ofPlaces = places.map(([place, nodes]) => placeProblem(place, nodes, answering));
  const causes = new Map(places.flatMap(([place, nodes]) => nodes.map(({ name }) => [name, `datacenter/${place}`])));
  const ofNodes = names.map(
    (name): Problem => ({
      ...warning(`node/${name}`, `Node ${name} is unreachable`, RECOVER, { kind: 'node', name }),
      cause: causes.get(name),
    }),
  );
  return [...ofNodes, ...ofPlaces];
}

/** The IDs of the zones in an unreachable region. The region's problem replaces theirs, and they have not recovered. */
async function zonesWithin({ read }: CheckContext, problems: readonly Problem[]): Promise<string[]> {
  const inPlaces = new Set(problems.flatMap(({ cause, subject }) => (cause === undefined ? [] : subject?.name)));
  const rows = inPlaces.size === 0 ? [] : (await read(readNodeRows)).filter(({ name }) => inPlaces.has(name));
  return [...new Set(rows.map(({ datacenter }) => `datacenter/${datacenter}`))];
}

const nodeCheck: ProblemCheck = {
  scopes: ['node', 'datacenter', 'stopped'],
  async run(context) {
    const { read, isThorough, status } = context;
    const { down, unknown } = await read(readAbsentWorkers);
    const names = [...unreachableManagers(status), ...down];
    const problems = await unreachableProblems(context, names);
    const stopped = names.length > 0 ? await stoppedProblems(context, names) : [];

    const unseen = unknown.map((name) => `node/${name}`);
    if (unseen.length > 0) unseen.push('datacenter', 'stopped');
    if (stopped === null) unseen.push('stopped');
    return {
      problems: [...problems, ...(stopped ?? [])],
      unknown: [...unseen, ...(await zonesWithin(context, problems))],
      unchecked: uncheckedOn('state', isThorough ? unknown : []),
    };
  },
};

/** A running time service may correct a large difference only slowly, but steps the clock when it starts. */
const RESTART_NTP = 'timedatectl set-ntp false && timedatectl set-ntp true';

async function clockRepair({ swarm }: CheckContext, name: string): Promise<Command> {
  const { rootCommand } = await import('../../bootstrap/login.ts');
  const machine = swarm.machine(name);
  const asRoot = machine === undefined ? cmd`belt exec ${name} -- sudo` : rootCommand(machine);
  return cmd`${asRoot} sh -c ${RESTART_NTP}`;
}

const clockCheck: ProblemCheck = {
  scopes: ['clock'],
  async run(context) {
    const report = await context.read(readVitals);
    const skipped = `Clocks are not checked in a cluster of more than ${VITALS_NODES_MAX} nodes`;
    if (report === null) return { problems: [], unknown: ['clock'], unchecked: [skipped] };

    const { vitals, failures, names } = report;
    const problems: Problem[] = [];
    for (const [name, offsetMs] of wrongClocks(vitals)) {
      const reference = vitals.size > 1 ? 'the other clocks' : "this computer's";
      const message = `The clock of ${name} is ${spanOf(Math.abs(offsetMs))} ${offsetMs > 0 ? 'ahead of' : 'behind'} ${reference}`;
      problems.push(warning(`clock/${name}`, message, await clockRepair(context, name), { kind: 'node', name }));
    }

    const offsets = [...vitals].flatMap(([name, { clockOffsetMs }]) =>
      clockOffsetMs === null ? [] : [[name, clockOffsetMs] as const],
    );
    // A swarm without engines reports no vitals, but its managers know the time.
    const asksManagers = context.isThorough && names.length === 0;
    const clocks = asksManagers ? await readClockOffsets(context.swarm, context.ws.ports.now) : new Map(offsets);
    // A single node does not outvote this computer.
    const ownSkew = clocks.size > 1 ? describeOwnSkew(clocks) : null;
    if (ownSkew !== null) problems.push(warning('clock', ownSkew, cmd`date -u`));

    return {
      problems,
      unknown: names.flatMap((name) => (vitals.has(name) ? [] : `clock/${name}`)),
      unchecked: uncheckedOn('clock', [...failures.keys()]),
    };
  },
};

/** The entries of the last day, as far as the journal has them. */
async function readRecentEntries({ ws, swarm, isThorough }: CheckContext): Promise<JournalEntry[]> {
  if (isThorough) return journalOf(swarm);

  const { entries } = await swarm.cluster('cluster.journal', { limit: JOURNAL_READ });
  const oldest = entries[JOURNAL_READ - 1];
  const isCut = oldest !== undefined && ws.ports.now() - Date.parse(oldest.intendedAt) <= RESUME_MS;
  return isCut ? journalOf(swarm) : entries;
}

/** The ID has no range, because a rerun for other nodes does not end the problem. */
const operationId = ({ action }: { readonly action: string }): string => `operation/${action.replaceAll(' ', '-')}`;

const operationCheck: ProblemCheck = {
  scopes: ['operation'],
  async run(context) {
    const entries = await readRecentEntries(context);
    const unfinished = unfinishedIn(entries, context.ws.ports.now());
    // The holder of the lease may be running the operation.
    if (unfinished.length > 0 && (await isLeaseHeld(context.swarm))) return { problems: [], unknown: ['operation'] };

    const problems = [...Map.groupBy(unfinished, operationId)].map(
      ([id, runs]): Problem => ({
        id,
        severity: 'warning',
        subject: { kind: 'operation', name: runs[0]?.action ?? '' },
        message: runs.map(describeUnfinished).join('; '),
        commands: runs.map(({ next }) => shellLine(next)),
      }),
    );
    // An operation that is too old to resume is no longer reported, but it has not finished either.
    return { problems, unknown: unfinishedIn(entries, 0).map(operationId) };
  },
};

export const SWARM_CHECKS: readonly ProblemCheck[] = [leaderCheck, agentCheck, nodeCheck, clockCheck, operationCheck];
