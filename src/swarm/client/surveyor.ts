/** Queries the managers' status and caches who they are. survey.ts evaluates the answers. */
import { chunk } from 'es-toolkit/array';

import { currentTracer } from '../../concurrency/trace.ts';
import type { Machine } from '../../machines/machine.ts';
import {
  BeltError,
  CONNECT_FAILURE,
  isBeltError,
  isSlowResponse,
  MANAGER_OF_OTHER_CA,
  UNVERIFIED_PEER,
} from '../../errors.ts';
import { monotonicMs, realPace } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { compressNames } from '../../range/compress.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { AgentClient, AgentClientOptions, AgentEndpoint } from './agent-client.ts';
import type { AgentCache, KnownManager } from './agent-cache.ts';
import { hasQuorum, judgeSurvey, type Answer, type Health, type Survey } from '../../planning/swarm/survey.ts';
import { isCallersOwn } from '../../certs/profiles.ts';
import { responseTimes } from './response-times.ts';

/** What is known before any agent is asked. */
export interface SurveyorOptions {
  readonly cache: AgentCache;
  readonly machines: ReadonlyMap<string, Machine>;
  /** The machine to query first if no manager is known. */
  readonly active: string | null;
  /** The machines that belt has connected to. They are queried next if the agent cache is lost. */
  readonly contacted: readonly string[];
  readonly signal: AbortSignal;
  /** Receives warnings about managers that are skipped because of their certificates. */
  readonly warn: (message: string) => void;
  /** Returns the names of those managers that, according to their clouds, no longer have these addresses. */
  readonly findVacated?: ((managers: readonly AgentEndpoint[]) => Promise<readonly string[]>) | undefined;
  /** Reach a manager where the other managers list it, if it does not answer at its recorded address. */
  readonly followsManagers?: boolean | undefined;
  /** Returns the failure of an agent that is not to be asked again. `record` is the machine that has its name. */
  readonly knownFailure?: ((name: string, record: Machine | undefined) => BeltError | undefined) | undefined;
  /** Shared by the steps of one command. */
  readonly link?: AgentClientOptions['link'];
}

/** The timeout for a manager's health response when others have answered, in ms. */
const HEALTH_MS = 1000;
/** The timeout when too few have answered, ms. A busy manager reported as lost could prompt a needless rebuild. */
const BUSY_MS = 3000;
/**
 * The second attempt, before a machine is reported as unreachable, ms. A machine that is off costs only `connectMs`,
 * which covers two lost packets. The pause lets a restarting agent open its port.
 */
const RETRY = { connectMs: 3_500, timeoutMs: 30_000, pauseMs: 300 } as const;
/** How many machines are asked for the managers if none is known or none answers, and how many concurrently. */
const SEARCH = { machines: 200, successors: 20, concurrency: 50 } as const;

export interface HealthOptions {
  /** Whether the managers report the machine as down by the end of the first attempt. It then gets no second one. */
  readonly isDown?: (name: string) => boolean;
}

export class Surveyor {
  readonly #options: SurveyorOptions;
  readonly #client: AgentClient;
  readonly #endpoint: (name: string) => AgentEndpoint;
  readonly #givenUp = new Set<string>();
  #survey: Promise<Survey> | null = null;
  #fullSurvey: Promise<Survey> | null = null;
  #revocations: Promise<boolean> | null = null;
  readonly #warned = new Set<string>();
  /** Whether the engines use a mesh, by reporting manager. */
  readonly #meshes = new Map<string, boolean>();
  /** Managers that have started but written nothing yet. The swarm does not exist until they do. */
  readonly #blank = new Set<string>();

  /** The addresses of the nodes that were found to differ from their records, by name. */
  readonly moved = new Map<string, string>();
  followsManagers: boolean;

  constructor(options: SurveyorOptions, client: AgentClient, endpoint: (name: string) => AgentEndpoint) {
    this.#options = options;
    this.followsManagers = options.followsManagers === true;
    this.#client = client;
    this.#endpoint = endpoint;
  }

  /** Surveys enough managers to proceed. The result is cached, so that one command works from one snapshot. */
  survey(): Promise<Survey> {
    this.#survey ??= this.#fullSurvey ?? this.#sharedSurvey() ?? this.#query('enough');
    return this.#survey;
  }

  #sharedSurvey(): Promise<Survey> | null {
    const survey = this.#options.link?.survey ?? null;
    const { managers } = this.#options.cache;
    const isCurrent = survey?.voters.every(({ id }) => managers.some((known) => known.id === id)) === true;
    return isCurrent ? Promise.resolve(survey) : null;
  }

  /** Surveys all managers, and waits until each has answered or timed out. */
  surveyAll(): Promise<Survey> {
    this.#fullSurvey ??= this.#query('all');
    return this.#fullSurvey;
  }

  /** Surveys all managers again, and keeps all connections. */
  resurvey(): Promise<Survey> {
    this.#options.link?.forgetObservations();
    this.#survey = null;
    this.#fullSurvey = null;
    return this.surveyAll();
  }

  /** Discards both cached surveys. With `keepsLink`, no manager has failed or changed its role. */
  forget({ keepsLink = false } = {}): void {
    this.#survey = null;
    this.#fullSurvey = null;
    if (keepsLink) this.#options.link?.forgetObservations();
    else this.#options.link?.clear();
    this.#client.dropOthersThanManagers();
  }

  /** Treats managers that another cluster has taken over as unreachable, instead of failing for their certificates. */
  giveUp(names: readonly string[]): void {
    for (const name of names) this.#givenUp.add(name);
    if (names.length > 0) this.forget();
  }

  /** Refreshes the revocation list if the managers have quorum. */
  async refreshRevocations(): Promise<void> {
    this.#options.link?.clear();
    this.#revocations = null;
    const survey = await this.survey();
    if (hasQuorum(survey)) await this.#fetchRevocations(survey);
  }

  /** Returns the reachable managers, the leader first. Each endpoint requires that node's manager certificate. */
  managersOf({ reachable, leader, voters }: Survey): AgentEndpoint[] {
    const ids = new Map(voters.map(({ name, id }) => [name, id]));
    return [...reachable]
      .sort((a, b) => Number(b === leader) - Number(a === leader))
      .map((name) => ({ ...this.#endpoint(name), nodeId: ids.get(name), role: 'manager' as const }));
  }

  /** Fetches revocations once per command. Returns true if any are new, and false otherwise or on failure. */
  #fetchRevocations(survey: Survey): Promise<boolean> {
    const { cache, link } = this.#options;
    const managers = this.managersOf(survey);
    const timeoutMs = responseTimes.timeoutFor(managers, HEALTH_MS);
    this.#revocations ??= this.#client.cluster(managers, 'certs.list', { revoked: true }, { timeoutMs }).then(
      ({ certificates, signed }) => {
        const hasNewRevocations = certificates.some(({ serial }) => !cache.isRevoked(serial));
        cache.learnRevoked(certificates, signed, Date.now());
        link?.learnedRevocations();
        return hasNewRevocations;
      },
      () => false,
    );
    return this.#revocations;
  }

  #knownFailure(name: string): BeltError | undefined {
    return this.#options.knownFailure?.(name, this.#options.machines.get(name));
  }

  async #node<N extends 'node.health' | 'node.cluster'>(name: string, call: N, waits: Waits): Promise<CallResult<N>> {
    const failure = this.#knownFailure(name);
    if (failure !== undefined) throw failure;

    const agent = this.#endpoint(name);
    const timeoutMs = responseTimes.timeoutFor([agent], waits.timeoutMs);
    const options = { signal: this.#options.signal, connectMs: waits.connectMs, timeoutMs };

    const startedAt = monotonicMs();
    const result = await this.#client.call(agent, call, {}, options);
    responseTimes.recordResponse(agent, monotonicMs() - startedAt);
    return result;
  }

  /**
   * Queries the machines' health concurrently. `health` is null for an unreachable machine. Callers that decide whether
   * a machine is lost specify `timeoutMs`. A machine that accepts the connection then gets a second, longer attempt.
   */
  async healths(names: readonly string[], timeoutMs?: number, { isDown }: HealthOptions = {}): Promise<Answer[]> {
    const { signal } = this.#options;
    const query = async (name: string): Promise<Answer> => {
      const answer = await this.askOnce(name, timeoutMs ?? HEALTH_MS);
      const maybeBusy = timeoutMs !== undefined && isSlowResponse(answer.failure) && isDown?.(name) !== true;
      return maybeBusy ? this.askAgain(answer) : answer;
    };
    const outcomes = await runAll(names, query, { limit: 50, signal, nameOf: (name) => name });
    return outcomes.map((outcome) => (outcome.ok ? outcome.value : failedAnswer(outcome.name, outcome.error)));
  }

  /** Overrides a machine's self-reported identity with the one in its certificate, which is authoritative. */
  #withVerifiedIdentity(machine: string, health: Health): Health {
    const identity = this.#client.identityOf(this.#endpoint(machine));
    const role = identity === null || isCallersOwn(identity.role) ? 'machine' : identity.role;
    return {
      ...health,
      machine,
      role,
      nodeId: role === 'machine' ? null : (identity?.name ?? null),
      raft: role === 'manager' ? health.raft : null,
      session: role === 'worker' ? health.session : null,
    };
  }

  async #query(until: 'enough' | 'all'): Promise<Survey> {
    const share = this.#options.link?.beginSurvey();
    const known = await this.#knownManagers();
    const queried = await this.#withoutReusedAddresses(await this.#queryKnown(known, until));
    const hasResponse = queried.reachable.length + queried.wrong.length > 0 || known.length === 0;
    const survey = hasResponse ? queried : ((await this.#successors(known, until)) ?? queried);
    // An invalid certificate does not mean that the manager is down. Report it, and continue with the other managers.
    if (survey.reachable.length === 0 && survey.wrong[0] !== undefined) throw survey.wrong[0];
    for (const error of survey.wrong) this.#warnOnce(error.message);
    if (this.#options.link?.knowsRevocations === true) this.#revocations ??= Promise.resolve(false);
    const isFirst = this.#revocations === null && hasQuorum(survey) && survey.leader !== null;
    if (isFirst && (await this.#fetchRevocations(survey))) return this.#query(until);
    if (survey.reachable.length > 0) this.#remember(survey);
    if (isSettled(survey) && this.moved.size === 0) share?.(survey);
    return survey;
  }

  /**
   * Drops the certificate errors of machines that have taken over a manager's address. That manager is unreachable, and
   * a certificate error would block the recovery. The clouds are asked only if there is no quorum.
   */
  async #withoutReusedAddresses(survey: Survey): Promise<Survey> {
    const { cache, findVacated } = this.#options;
    const unverified = survey.voters.filter(({ name }) =>
      survey.wrong.some(({ machine, reason }) => machine === name && reason === UNVERIFIED_PEER),
    );
    const vacated = new Set(
      unverified.filter(({ id, name }) => cache.isDestroyed(id) || this.#givenUp.has(name)).map(({ name }) => name),
    );
    const uncertain = unverified.filter(({ name }) => !vacated.has(name)).map(({ name }) => this.#endpoint(name));
    if (uncertain.length > 0 && findVacated !== undefined && !hasQuorum(survey))
      for (const name of await findVacated(uncertain)) {
        vacated.add(name);
        this.#warnOnce(`${name} no longer has the address ${this.#endpoint(name).address}. Another machine uses it.`);
      }
    return { ...survey, wrong: survey.wrong.filter(({ machine }) => !vacated.has(machine ?? '')) };
  }

  async #queryKnown(known: readonly KnownManager[], until: 'enough' | 'all'): Promise<Survey> {
    let survey = await this.#queryRecorded(known, until);
    // A manager that is found may name further replacements.
    for (let round = 0; this.followsManagers && round < 2; round += 1) {
      const { reachable, leader, voters } = survey;
      const isEnough =
        until === 'enough' && hasQuorum(survey) && reachable.includes(leader ?? '') && survey.wrong.length === 0;
      const missing = (voters.length > 0 ? voters : known).filter(({ name }) => !reachable.includes(name));
      if (isEnough || !(await this.#findMoved(missing))) break;
      survey = await this.#queryRecorded(known, until);
    }
    return survey;
  }

  /** Returns whether one of the managers answered at its listed address, with that node's manager certificate. */
  async #findMoved(managers: readonly KnownManager[]): Promise<boolean> {
    const { signal, machines } = this.#options;
    const find = async ({ name, id, address }: KnownManager): Promise<boolean> => {
      if ((machines.has(name) || this.moved.has(name)) && this.#endpoint(name).address === address) return false;
      const agent = { machine: name, address, nodeId: id, role: 'manager' } as const;
      await this.#client.call(agent, 'node.health', {}, { signal, timeoutMs: BUSY_MS });
      this.moved.set(name, address);
      return true;
    };
    const found = await runAll(managers, find, { limit: SEARCH.concurrency, signal, nameOf: ({ name }) => name });
    return found.some((one) => one.ok && one.value);
  }

  async #queryRecorded(known: readonly KnownManager[], until: 'enough' | 'all'): Promise<Survey> {
    const names = known.map(({ name }) => name);
    const answers = await this.#queryEach(names, until, known);
    const first = judgeSurvey(answers, known);
    // A manager may name others that this operator has not heard of.
    const others = first.voters.map(({ name }) => name).filter((name) => !names.includes(name));
    if (others.length === 0) return first;
    return judgeSurvey(await this.#queryEach([...names, ...others], until, known), known);
  }

  /** Replaces the cached managers only if a quorum answers. Otherwise it only adds, so no ex-manager can take over. */
  #remember({ agreed, voters, reachable, leader, epoch }: Survey): void {
    const { cache } = this.#options;
    if (reachable.every((name) => this.#blank.has(name))) return;
    if (agreed || cache.managers.length === 0)
      cache.learnManagers(voters, leader ?? cache.leader, { epoch, mesh: this.#meshes.get(leader ?? '') });
    else cache.addManagers(voters.filter(({ name }) => reachable.includes(name)));
  }

  #warnOnce(message: string): void {
    if (!this.#warned.has(message)) this.#options.warn(message);
    this.#warned.add(message);
  }

  /** Asks each manager. Without a quorum, those that did not answer get a second, longer attempt. */
  async #queryEach(
    names: readonly string[],
    until: 'enough' | 'all',
    known: readonly KnownManager[],
  ): Promise<Answer[]> {
    const ask = async (name: string): Promise<Answer> => this.#note(await this.askOnce(name, BUSY_MS));
    const answers = await collectAnswers(names.map(ask), until, known);
    if (hasQuorum(judgeSurvey(answers, known))) return answers;

    const destroyed = known.filter(({ id }) => this.#options.cache.isDestroyed(id)).map(({ name }) => name);
    const askAgain = async (answer: Answer): Promise<Answer> =>
      isWorthRetrying(answer) && !destroyed.includes(answer.machine) ? this.#note(await this.askAgain(answer)) : answer;
    return collectAnswers(answers.map(askAgain), until, known);
  }

  askOnce(name: string, timeoutMs: number): Promise<Answer> {
    return this.#healthOf(name, { timeoutMs });
  }

  /** The second, longer attempt at a machine that has not answered. A command makes it once. */
  async askAgain({ machine, failure }: Answer): Promise<Answer> {
    if (this.#knownFailure(machine) !== undefined) return failedAnswer(machine, failure);

    const agent = this.#endpoint(machine);
    const recent = responseTimes.failedRetry(agent);
    if (recent !== undefined && isSlowResponse(recent) === isSlowResponse(failure))
      return failedAnswer(machine, failure?.reason === recent.reason ? recent : failure);

    await realPace.sleep(RETRY.pauseMs, this.#options.signal);
    const answer = await this.#healthOf(machine, RETRY);
    if (answer.failure !== undefined) responseTimes.recordFailedRetry(agent, answer.failure);
    return answer;
  }

  async #healthOf(machine: string, waits: Waits): Promise<Answer> {
    try {
      return { machine, health: this.#withVerifiedIdentity(machine, await this.#node(machine, 'node.health', waits)) };
    } catch (error) {
      if (isBeltError(error, 'interrupted')) throw error;
      if (!isBeltError(error, 'timeout')) return failedAnswer(machine, error);

      // The call's own error has no address.
      const message = `${machine} (${this.#endpoint(machine).address}) accepted the connection, but did not respond in time`;
      return failedAnswer(machine, new BeltError('timeout', message, { machine, cause: error }));
    }
  }

  /** Records what a manager reports about the mesh and its own state. */
  #note(answer: Answer): Answer {
    const { machine, health } = answer;
    if (health === null) return answer;

    this.#meshes.set(machine, health.mesh !== null);
    const members = health.raft?.members ?? [];
    const isBlank = members.length === 1 && members[0]?.name === members[0]?.id;
    this.#blank[isBlank ? 'add' : 'delete'](machine);
    return answer;
  }

  /** Returns the cached managers, or else those that machines report. */
  #knownManagers(): Promise<readonly KnownManager[]> {
    const { managers } = this.#options.cache;
    return managers.length > 0
      ? Promise.resolve(managers)
      : this.#discoverManagers(SEARCH.machines, { refusesOtherCa: true });
  }

  /** Surveys other managers, in case another operator has replaced all known ones. Null if they have no quorum. */
  async #successors(known: readonly KnownManager[], until: 'enough' | 'all'): Promise<Survey | null> {
    const others = (await this.#discoverManagers(SEARCH.successors)).filter(
      ({ id }) => !known.some((one) => one.id === id),
    );
    if (others.length === 0) return null;
    const survey = await this.#queryKnown(others, until);
    if (!hasQuorum(survey)) return null;
    const names = compressNames(survey.voters.map(({ name }) => name));
    this.#warnOnce(
      `None of the previously known managers is still a manager. Using the managers that the machines now report: ${names}.`,
    );
    // No previously trusted manager has listed these managers, so they must receive no secrets.
    return { ...survey, agreed: false };
  }

  /** Returns the managers that the active machine or other machines report. Queries at most `max` machines. */
  async #discoverManagers(max: number, { refusesOtherCa = false } = {}): Promise<readonly KnownManager[]> {
    const { machines, active, contacted } = this.#options;
    const { bootstrapped } = this.#options.cache;
    const candidates = this.followsManagers || bootstrapped.length === 0 ? contacted : bootstrapped;
    const names = [...new Set([...(active === null ? [] : [active]), ...candidates, ...bootstrapped])]
      .filter((name) => machines.has(name))
      .slice(0, max);
    let otherCa: BeltError | undefined;
    for (const batch of chunk(names, SEARCH.concurrency)) {
      const outcomes = await runAll(batch, (name) => this.#node(name, 'node.cluster', { timeoutMs: HEALTH_MS }), {
        limit: SEARCH.concurrency,
        signal: this.#options.signal,
        nameOf: (name) => name,
      });
      // Each machine lists the managers that it knows. Their certificates and their majority confirm who they are.
      const named = new Map(
        outcomes.flatMap((outcome) => {
          if (!outcome.ok) return [];
          // A manager that has not written anything yet knows only its own ID, not its name.
          const own = this.#client.identityOf(this.#endpoint(outcome.name))?.name;
          return outcome.value.managers.map(
            (manager) => [manager.id, manager.id === own ? { ...manager, name: outcome.name } : manager] as const,
          );
        }),
      );
      if (named.size > 0) return [...named.values()];
      otherCa ??= outcomes.flatMap((one) => (!one.ok && one.error.reason === MANAGER_OF_OTHER_CA ? one.error : []))[0];
    }
    // The cluster has a swarm, and this folder has missed a rotation. It must not plan to form another one.
    if (refusesOtherCa && otherCa !== undefined) throw otherCa;
    return [];
  }
}

interface Waits {
  readonly timeoutMs: number;
  readonly connectMs?: number;
}

const isSettled = (survey: Survey): boolean =>
  survey.agreed && hasQuorum(survey) && survey.reachable.includes(survey.leader ?? '') && survey.wrong.length === 0;

/** Returns an answer without health. A certificate error is kept apart, because it shows that the machine is up. */
function failedAnswer(machine: string, error: unknown): Answer {
  if (isBeltError(error, 'certificate')) return { machine, health: null, wrong: error };
  return isBeltError(error) ? { machine, health: null, failure: error } : { machine, health: null };
}

/** A failed tunnel is not retried, because the SSH client has already waited for it. */
function isWorthRetrying({ failure }: Answer): boolean {
  const reason = failure?.reason;
  return isSlowResponse(failure) || reason === CONNECT_FAILURE.timedOut || reason === CONNECT_FAILURE.refused;
}

/**
 * `enough` returns once the leader and a quorum have answered, so a stopped manager does not cost a second each time.
 * Otherwise, once there is a quorum, the remaining managers get as long again as that quorum took.
 */
async function collectAnswers(
  pending: readonly Promise<Answer>[],
  until: 'enough' | 'all',
  known: readonly KnownManager[],
): Promise<Answer[]> {
  const answers: Answer[] = [];
  if (pending.length === 0) return answers;

  const startedAt = monotonicMs();
  const done = Promise.withResolvers<void>();
  let timer: NodeJS.Timeout | undefined;
  let isLate = false;
  let isDone = false;
  const evaluate = (): void => {
    if (isDone) return;
    const survey = judgeSurvey(answers, known);
    const isEnough = isLate || (until === 'enough' && survey.leader !== null && survey.agreed);
    if (answers.length === pending.length || (isEnough && hasQuorum(survey))) done.resolve();
    if (!hasQuorum(survey)) return;

    const elapsedMs = monotonicMs() - startedAt;
    const giveUp = (): void => {
      isLate = true;
      currentTracer()?.timeout(`Only ${answers.length} of ${pending.length} managers answered a survey in time`);
      evaluate();
    };
    timer ??= setTimeout(giveUp, Math.max(HEALTH_MS - elapsedMs, elapsedMs));
  };

  for (const answer of pending)
    void answer.then((one) => {
      answers.push(one);
      evaluate();
    }, done.reject);
  try {
    await done.promise;
    return [...answers];
  } finally {
    isDone = true;
    clearTimeout(timer);
  }
}
