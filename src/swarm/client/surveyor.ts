/** Queries the managers' status and caches who they are. survey.ts evaluates the answers. */
import type { Machine } from '../../machines/machine.ts';
import { isBeltError, UNVERIFIED_PEER } from '../../errors.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { compressNames } from '../../range/compress.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { AgentClient, AgentClientOptions, AgentEndpoint } from './agent-client.ts';
import type { AgentCache, KnownManager } from './agent-cache.ts';
import { hasQuorum, judgeSurvey, type Answer, type Health, type Survey } from '../../planning/swarm/survey.ts';
import { isCallersOwn } from '../../certs/profiles.ts';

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
  /** Shared by the steps of one command. */
  readonly idle?: AgentClientOptions['idle'];
}

/** The timeout for a manager's health response when others have answered, in ms. */
const HEALTH_MS = 1000;
/** The timeout when too few have answered, ms. A busy manager reported as lost could prompt a needless rebuild. */
const BUSY_MS = 3000;
/** How many machines are asked for the managers if none is known, and how many concurrently. */
const SEARCH = { machines: 200, concurrency: 20 } as const;

export class Surveyor {
  readonly #options: SurveyorOptions;
  readonly #client: AgentClient;
  readonly #endpoint: (name: string) => AgentEndpoint;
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
    this.#survey ??= this.#fullSurvey ?? this.#query('enough');
    return this.#survey;
  }

  /** Surveys all managers, and waits until each has answered or timed out. */
  surveyAll(): Promise<Survey> {
    this.#fullSurvey ??= this.#query('all');
    return this.#fullSurvey;
  }

  /** Surveys all managers again, and keeps all connections. */
  resurvey(): Promise<Survey> {
    this.#survey = null;
    this.#fullSurvey = null;
    return this.surveyAll();
  }

  /** Discards both cached surveys. */
  forget(): void {
    this.#survey = null;
    this.#fullSurvey = null;
    this.#client.dropOthersThanManagers();
  }

  /** Refreshes the revocation list if the managers have quorum. */
  async refreshRevocations(): Promise<void> {
    this.#options.idle?.clear();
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
    const { cache, idle } = this.#options;
    this.#revocations ??= this.#client
      .cluster(this.managersOf(survey), 'certs.list', { revoked: true }, { timeoutMs: HEALTH_MS })
      .then(
        ({ certificates, signed }) => {
          const hasNewRevocations = certificates.some(({ serial }) => !cache.isRevoked(serial));
          cache.learnRevoked(certificates, signed, Date.now());
          idle?.learnedRevocations();
          return hasNewRevocations;
        },
        () => false,
      );
    return this.#revocations;
  }

  #node<N extends 'node.health' | 'node.cluster'>(
    name: string,
    call: N,
    timeoutMs = HEALTH_MS,
  ): Promise<CallResult<N>> {
    return this.#client.call(this.#endpoint(name), call, {}, { signal: this.#options.signal, timeoutMs });
  }

  /** Queries the machines' health concurrently. `health` is null for an unreachable machine. */
  async healths(names: readonly string[], timeoutMs: number = HEALTH_MS): Promise<Answer[]> {
    const { signal } = this.#options;
    const outcomes = await runAll(names, (name) => this.#node(name, 'node.health', timeoutMs), {
      limit: 50,
      signal,
      nameOf: (name) => name,
    });
    return outcomes.map((outcome) =>
      outcome.ok
        ? { machine: outcome.name, health: this.#withVerifiedIdentity(outcome.name, outcome.value) }
        : failedAnswer(outcome.name, outcome.error),
    );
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
    const known = await this.#knownManagers();
    const queried = await this.#withoutReusedAddresses(await this.#queryKnown(known, until));
    const hasResponse = queried.reachable.length + queried.wrong.length > 0 || known.length === 0;
    const survey = hasResponse ? queried : ((await this.#successors(known, until)) ?? queried);
    // An invalid certificate does not mean that the manager is down. Report it, and continue with the other managers.
    if (survey.reachable.length === 0 && survey.wrong[0] !== undefined) throw survey.wrong[0];
    for (const error of survey.wrong) this.#warnOnce(error.message);
    if (this.#options.idle?.knowsRevocations === true) this.#revocations ??= Promise.resolve(false);
    const isFirst = this.#revocations === null && hasQuorum(survey) && survey.leader !== null;
    if (isFirst && (await this.#fetchRevocations(survey))) return this.#query(until);
    if (survey.reachable.length > 0) this.#remember(survey);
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
    const vacated = new Set(unverified.filter(({ id }) => cache.isDestroyed(id)).map(({ name }) => name));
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

  /**
   * `enough` returns once the leader and a quorum have answered, so a stopped manager does not cost a second each time.
   * `all` waits for every answer or timeout, and the timeout is longer until there is a quorum.
   */
  async #queryEach(
    names: readonly string[],
    until: 'enough' | 'all',
    known: readonly KnownManager[],
  ): Promise<Answer[]> {
    const answers: Answer[] = [];
    if (names.length === 0) return answers;
    let isLate = false;
    let timer: NodeJS.Timeout | undefined;
    const queried = new Promise<void>((resolve, reject) => {
      const evaluate = (): void => {
        const survey = judgeSurvey(answers, known);
        const isEnough = until === 'enough' && survey.leader !== null && survey.agreed;
        if (answers.length === names.length || ((isEnough || isLate) && hasQuorum(survey))) resolve();
      };
      timer = setTimeout(() => {
        isLate = true;
        evaluate();
      }, HEALTH_MS);
      for (const machine of names) {
        void this.#healthOf(machine).then((answer) => {
          answers.push(answer);
          evaluate();
        }, reject);
      }
    });
    await queried.finally(() => clearTimeout(timer));
    return [...answers];
  }

  async #healthOf(machine: string): Promise<Answer> {
    try {
      const health = await this.#node(machine, 'node.health', BUSY_MS);
      this.#meshes.set(machine, health.mesh !== null);
      const members = health.raft?.members ?? [];
      const isBlank = members.length === 1 && members[0]?.name === members[0]?.id;
      this.#blank[isBlank ? 'add' : 'delete'](machine);
      return { machine, health: this.#withVerifiedIdentity(machine, health) };
    } catch (error) {
      if (isBeltError(error, 'interrupted')) throw error;
      return failedAnswer(machine, error);
    }
  }

  /** Returns the cached managers, or else those that machines report. */
  #knownManagers(): Promise<readonly KnownManager[]> {
    const { managers } = this.#options.cache;
    return managers.length > 0 ? Promise.resolve(managers) : this.#discoverManagers(SEARCH.machines);
  }

  /** Surveys other managers, in case another operator has replaced all known ones. Null if they have no quorum. */
  async #successors(known: readonly KnownManager[], until: 'enough' | 'all'): Promise<Survey | null> {
    const others = (await this.#discoverManagers(SEARCH.concurrency)).filter(
      ({ id }) => !known.some((one) => one.id === id),
    );
    if (others.length === 0) return null;
    const survey = await this.#queryKnown(others, until);
    if (!hasQuorum(survey)) return null;
    const names = compressNames(survey.voters.map(({ name }) => name));
    this.#warnOnce(
      `None of the previously known managers is still a manager. Using ${names}, which report that they now manage the swarm.`,
    );
    // No previously trusted manager has listed these managers, so they must receive no secrets.
    return { ...survey, agreed: false };
  }

  /** Returns the managers that the active machine or other machines report. Queries at most `max` machines. */
  async #discoverManagers(max: number): Promise<readonly KnownManager[]> {
    const { machines, active, contacted } = this.#options;
    const { bootstrapped } = this.#options.cache;
    const candidates = this.followsManagers || bootstrapped.length === 0 ? contacted : bootstrapped;
    const names = [...new Set([...(active === null ? [] : [active]), ...candidates, ...bootstrapped])]
      .filter((name) => machines.has(name))
      .slice(0, max);
    for (let at = 0; at < names.length; at += SEARCH.concurrency) {
      const outcomes = await runAll(
        names.slice(at, at + SEARCH.concurrency),
        (name) => this.#node(name, 'node.cluster'),
        {
          limit: SEARCH.concurrency,
          signal: this.#options.signal,
          nameOf: (name) => name,
        },
      );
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
    }
    return [];
  }
}

/** Returns an answer without health. A certificate error is kept, because it shows that the machine is up. */
const failedAnswer = (machine: string, error: unknown): Answer =>
  isBeltError(error, 'certificate') ? { machine, health: null, wrong: error } : { machine, health: null };
