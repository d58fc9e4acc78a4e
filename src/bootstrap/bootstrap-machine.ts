/** One machine's bootstrap: facts, the steps that are needed, and their acts in one script on one channel. */
import { X509Certificate } from 'node:crypto';

import { factsOf, keyDigest } from '../certs/identity.ts';
import { together } from '../concurrency/together.ts';
import { BeltError, cmd, isBeltError } from '../errors.ts';
import { quotation } from '../hint.ts';
import { eraseState, type Grants } from '../planning/steps/grants.ts';
import type { Conversation, Remote } from './conversation.ts';
import { parseFacts, unreadable, type Facts } from './facts.ts';
import { openSecondShell, openShell } from './login.ts';
import { versionWarnings } from './evaluate-engine.ts';
import type { HostFacts } from './host-facts.ts';
import { describeHost, requireSuitableHost, hostWarnings, skippedConfigKeys } from './preflight.ts';
import { requireOfferedLibatomic } from './offered-packages.ts';
import { checkForeignIdentity, type OtherHost, duplicateMachineIdWarning, foreignOwnerOf } from './origin.ts';
import { renderShell } from '../files/template.ts';
import type { Deed, StepTools, BootstrapStep } from './step.ts';
import { notStarted } from './steps/certificate.ts';
import { keepPreviousAgent, rollbackError } from './previous-agent.ts';
import { runtimeWarnings } from './steps/runtime.ts';
import { STEPS } from './steps/index.ts';
import type { DesiredState } from './desired-state.ts';

/** What a bootstrap is asked. */
export interface MachineJob extends StepTools {
  /** Opens a channel that runs `command`. */
  readonly open: (command: string) => Promise<Remote>;
  /** What the machine shall be, once its architecture is known. */
  readonly wanted: (facts: Facts) => Promise<DesiredState>;
  /**
   * Notes the host. Returns the machine of this run whose system id it has, null for none; throws `unfit_host` where
   * another stands on it.
   */
  readonly meet: (host: HostFacts) => string | null;
  /** What another machine of the cluster says of the host it stands on. */
  readonly hostOf: (machine: string) => Promise<OtherHost>;
  /** An identity that lies there goes, of whichever cluster it is. */
  readonly anew: boolean;
  readonly grants: Grants;
  /** If the machine is a seed, it stops serving before its bootstrap returns. */
  readonly freesPorts?: boolean | undefined;
  readonly dryRun: boolean;
  /** The only steps that may act; null: all. */
  readonly only: readonly string[] | null;
  /** This computer's clock, ms since 1970. */
  readonly now: () => number;
  /** Is called with the machine's clock before a certificate is signed. Throws if this computer's clock is wrong. */
  readonly checkClock?: ((machine: string, aheadMs: number) => Promise<void>) | undefined;
  /** A step begins. */
  readonly onStep?: ((step: string) => void) | undefined;
}

/** One planned step in words. */
export interface Planned {
  readonly step: string;
  readonly does: string;
}

/** An identity that a bootstrap erases. */
export interface ForeignIdentity {
  readonly owner: string;
  /** Whether it was cloned from a machine of this cluster that runs elsewhere or was removed. Nothing is lost with it. */
  readonly isCopy: boolean;
  readonly isOtherCluster: boolean;
}

export interface Bootstrapped {
  /** Set in a dry run if the bootstrap would erase an identity. */
  readonly foreign?: ForeignIdentity | undefined;
  /** What was done, or would be; empty when the machine was as wanted. */
  readonly planned: readonly Planned[];
  /** What the host is, in a few words; null on `local`. */
  readonly found: string | null;
  /** What is good to know, each a sentence without the machine's name. */
  readonly notes: readonly string[];
  /** The keys of `engine_config` that were not applied, because that requires a restart of the running engine. */
  readonly skippedConfig?: readonly string[];
  /** Whether the swarm lists the machine as a node, although its agent no longer is one. */
  readonly hasLostNode?: boolean;
  /** Why the machine's preparation at boot has failed, in the machine's own words. */
  readonly preparationError?: string | undefined;
  /** SHA-256 (hex) of the agent's public key, to be pinned; null in a dry run of a machine without one. */
  readonly agentKey: string | null;
  /** When the agent's certificate runs out, ISO 8601; null as above. */
  readonly certificateExpires: string | null;
  /** The certificate that was signed now, PEM; null where the old one holds. */
  readonly signed: string | null;
}

/**
 * Milliseconds of silence after which a machine is given up: facts are quick, packages and the first start of an agent
 * are not.
 */
const SILENCE_MS = { facts: 30_000, act: 900_000 } as const;
/** All facts together, ms: seconds are usual, and sources of packages that do not answer take their time. */
const FACTS_MS = 300_000;
/** The machine waits five minutes for cloud-init, and ends its preparation after twenty, ms. */
const PREPARATION_MS = 1_500_000;

/** What is needed, of the steps that may act. */
function planSteps(facts: Facts, wanted: DesiredState, only: MachineJob['only']) {
  const may = (id: string): boolean => only?.includes(id) ?? true;
  // What is another's is given up before anything is signed, whatever was asked.
  const steps = STEPS.filter(({ id, check }) => (id === 'identity' || may(id)) && check(facts, wanted) !== null);
  return { steps, planned: steps.map((step) => ({ step: step.id, does: step.check(facts, wanted) as string })) };
}

/**
 * Makes the machine as wanted, or says what that would take. Rejects with `BeltError`; the machine is then in order up
 * to the step named.
 */
export async function bootstrapMachine(job: MachineJob): Promise<Bootstrapped> {
  const { machine, seeds, signal } = job;
  const conversation = await openShell({ stream: job.open }, machine, signal);
  let settle: (() => void) | null = null;
  let keepOpen = null as (() => Promise<void>) | null;
  // The conversation of the exchanges. It is a second one if they overlap with the installation of packages.
  let side = conversation;
  let preparationError: string | undefined;
  try {
    const facts = await gatherFacts(conversation, job);
    preparationError = facts.preparationError ?? undefined;
    settle = once(() => seeds.settle(machine.datacenter));
    // A part of the steps is for who has had them all: an agent that is not there would be waited for.
    if (job.only !== null && !job.only.includes('agent') && facts.agentOf === null)
      throw new BeltError('no_agent', `${machine.name} has no agent yet`, {
        machine: machine.name,
        hint: cmd`belt bootstrap ${machine.name}`,
      });
    const { wanted, twin, foreign } = await withOrigin(facts, await job.wanted(facts), job);
    const { steps, planned } = planSteps(facts, wanted, job.only);
    if (facts.aheadMs !== null && planned.some(({ step }) => step === 'certificate'))
      await job.checkClock?.(machine.name, facts.aheadMs);
    requireSuitableHost(facts, wanted, new Set(planned.map(({ step }) => step)));
    if (job.dryRun && planned.some(({ step }) => step === 'runtime'))
      await requireOfferedLibatomic(conversation, facts, wanted, signal);
    const found = facts.host === null ? null : describeHost(facts.host);
    const remarks = [
      ...hostWarnings(facts, wanted),
      ...runtimeWarnings(wanted),
      ...facts.preparationNotes,
      ...(twin === null ? [] : [duplicateMachineIdWarning(wanted, twin)]),
    ];
    const skippedConfig = skippedConfigKeys(facts, wanted);
    // The caller pins the key that is returned. With a foreign one, the host would count as this cluster's from then on.
    const own = foreign === undefined ? facts.certificate : null;
    if (job.dryRun || steps.length === 0)
      return {
        planned,
        found,
        foreign,
        skippedConfig,
        preparationError,
        hasLostNode: hasLostNode(wanted, own),
        notes: remarks,
        signed: null,
        ...describe(own),
      };
    if (foreign?.isCopy === false) job.grants.require([eraseState(machine)]);
    if (steps.some(({ id }) => id === 'start')) await keepPreviousAgent(conversation, facts, signal);
    const exchanges = steps.map((step) => ({ step, exchange: step.exchange?.(facts, wanted, job) ?? null }));
    const scripted = exchanges.flatMap(({ step, exchange }) => (exchange === null ? [step] : []));
    const early = scripted.length < steps.length ? overlappingSteps(scripted, facts, wanted) : [];
    const run = (some: readonly BootstrapStep[]) => act(conversation, some, scripted, facts, wanted, job);
    const exchangeAll = async (): Promise<void> => {
      if (early.length > 0) side = await openSecondShell({ stream: job.open }, machine, signal);
      for (const { step, exchange } of exchanges) {
        if (exchange === null) continue;
        if (early.length === 0) job.onStep?.(step.id);
        const exchanged = await exchange(side);
        keepOpen = exchanged.keepOpen ?? null;
        remarks.push(...(exchanged.notes ?? []));
      }
    };
    const [installing, exchanging] = [early.length === 0 ? null : run(early), exchangeAll().finally(settle)];
    // A failed transfer must not interrupt the package manager.
    const [first] = await together(installing, exchanging);
    const { notes, signed } = await run(scripted.slice(early.length));
    return {
      planned,
      found,
      skippedConfig,
      preparationError,
      hasLostNode: hasLostNode(wanted, signed ?? facts.certificate),
      notes: [...remarks, ...(first?.notes ?? []), ...notes],
      signed,
      ...describe(signed ?? facts.certificate),
    };
  } catch (error) {
    throw withPreparationError(error, preparationError);
  } finally {
    if (settle === null) seeds.settle(machine.datacenter);
    else settle();
    if (side !== conversation) conversation.close();
    if (keepOpen !== null && job.freesPorts === true) await seeds.retire(machine.datacenter);
    if (keepOpen === null || job.freesPorts === true) side.close();
    else void keepOpen().then(() => side.close());
  }
}

/** An agent that has joined has a node's certificate. Without quorum, only the managers are known. */
function hasLostNode({ standing: { node, rememberedManager } }: DesiredState, pem: string | null): boolean {
  const isListed = (node === 'unknown' ? rememberedManager : node) !== null;
  return isListed && pem !== null && factsOf(new X509Certificate(pem)).role === 'machine';
}

/** The first failure on a machine often explains the later ones. */
function withPreparationError(error: unknown, reported: string | undefined): unknown {
  if (reported === undefined || !(isBeltError(error, 'remote_command') || isBeltError(error, 'unfit_host')))
    return error;

  const { code, message, machine, hint } = error;
  const earlier = `The preparation at boot had failed too: ${quotation(reported)}`;
  return new BeltError(code, `${message}\n${earlier}`, { machine, hint, cause: error });
}

/** The leading steps that can run during the runtime's transfer. Empty unless they include the engine's. */
function overlappingSteps(steps: readonly BootstrapStep[], facts: Facts, wanted: DesiredState): BootstrapStep[] {
  const end = steps.findIndex((step) => step.usesRuntime?.(facts, wanted) === true);
  const early = steps.slice(0, end < 0 ? steps.length : end);
  return early.some(({ id }) => id === 'engine') ? early : [];
}

/**
 * Settles whose identity the machine gives up, if any, and finds a machine that has the same system id. Throws
 * `unfit_host`, `refused`, `certificate`.
 */
async function withOrigin(
  facts: Facts,
  wanted: DesiredState,
  { meet, hostOf, anew }: MachineJob,
): Promise<{ wanted: DesiredState; twin: string | null; foreign?: ForeignIdentity }> {
  const twin = facts.host === null ? null : meet(facts.host);
  const stranger = foreignOwnerOf(facts, wanted);
  if (stranger === null) return { wanted, twin };
  const other = 'machine' in stranger ? await hostOf(stranger.machine) : 'gone';
  const sharesId = other !== 'gone' && other !== null && other.machineId === facts.host?.machineId;
  const owner = checkForeignIdentity(facts, wanted, stranger, other, anew);
  return {
    wanted: { ...wanted, forgets: owner },
    twin: twin ?? (sharesId && 'machine' in stranger ? stranger.machine : null),
    foreign: { owner, isCopy: 'machine' in stranger && other !== null, isOtherCluster: 'cluster' in stranger },
  };
}

/** Facts of one machine: some eighty are usual. */
const FACTS_MAX = 400;

async function gatherFacts(conversation: Conversation, job: MachineJob): Promise<Facts> {
  const { machine, signal, now } = job;
  const awaiting = renderShell('bootstrap/await-preparation.sh', { is_dry_run: job.dryRun ? 'yes' : '' });
  // The words of the steps come behind the facts: a message of their own costs each machine a program.
  const scripts = ['instance', 'survey', 'probe', 'act', 'agent-control'];
  conversation.allow(FACTS_MS);
  await conversation.send(awaiting + scripts.map((name) => renderShell(`bootstrap/${name}.sh`)).join(''));
  const lines: string[] = [];
  let awaited: string | undefined;
  for (;;) {
    const said = await conversation.next(SILENCE_MS.facts, signal);
    if (said.word === 'end') {
      conversation.allow();
      return parseFacts(machine.name, lines);
    }
    if (said.word === 'waiting' && said.rest !== awaited) {
      if (awaited === undefined) conversation.allow(PREPARATION_MS + FACTS_MS);
      awaited = said.rest;
      job.onStep?.(awaited === 'cloud-init' ? awaited : 'preparation');
    }
    if (said.word !== 'fact') continue;
    // What is left out would be taken for missing on the machine: a certificate, an agent that runs.
    if (lines.length === FACTS_MAX) throw unreadable(machine.name, `it reported more than ${FACTS_MAX} facts`);
    const clock = /^clock (\d{1,12})$/.exec(said.rest)?.[1];
    // Compared as it comes: what follows may take its time.
    lines.push(clock === undefined ? said.rest : `ahead ${Math.round(Number(clock) * 1000 - now())}`);
  }
}

/** Sends all acts as one script, and answers what the agent says meanwhile. */
async function act(
  conversation: Conversation,
  steps: readonly BootstrapStep[],
  all: readonly BootstrapStep[],
  facts: Facts,
  wanted: DesiredState,
  job: MachineJob,
): Promise<{ signed: string | null; notes: string[] }> {
  const planned = new Set(all.map(({ id }) => id));
  const deeds: Deed[] = [];
  for (const step of steps) deeds.push(await step.act(facts, wanted, planned, job));
  const answer = deeds.find((deed) => deed.answer !== undefined)?.answer;
  const script = `${deeds.map(({ script: text }) => text).join('\n')}\n${answer === undefined ? 'say finished\n' : ''}`;
  await conversation.send(
    script,
    deeds.flatMap(({ payload }) => payload),
  );
  let signed = deeds.find((deed) => deed.signed !== undefined)?.signed ?? null;
  let awaitsRequest = answer !== undefined;
  const notes: string[] = [];
  const ways = Object.fromEntries(steps.map(({ id, hint }) => [id, hint]));
  for (;;) {
    const said = await conversation.next(SILENCE_MS.act, job.signal, ways);
    if (said.word === 'begin') job.onStep?.(said.rest);
    if (said.word === 'note') notes.push(said.rest);
    if (said.word === 'engine') notes.push(...newEngineRemarks(said.rest, facts, wanted));
    if (said.word === 'restored')
      throw await rollbackError(conversation, { machine: job.machine.name, restored: said.rest }, job.signal);
    if (said.word === 'said' && said.rest === 'ready' && awaitsRequest) throw enrolledElsewhere(job.machine.name);
    if (said.word === 'said' && said.rest !== 'ready') {
      if (answer === undefined) throw notStarted(job.machine.name, said.rest);
      const reply = answer(said.rest);
      await conversation.send(reply.script, reply.payload);
      signed = reply.signed ?? signed;
      awaitsRequest = false;
    }
    if (said.word === 'finished') return { signed, notes };
  }
}

/** The agent got another bootstrap's certificate, so it sends no request. The script would wait for an answer forever. */
function enrolledElsewhere(machine: string): BeltError {
  return new BeltError('locked', `Another command bootstrapped ${machine} at the same time`, {
    machine,
    hint: { rerun: true },
  });
}

/** Warnings about the engine that was just installed; `output` is that of `dockerd --version`. */
function newEngineRemarks(output: string, { host }: Facts, wanted: DesiredState): string[] {
  const version = /\d+\.\d+(\.\d+)?/.exec(output)?.[0] ?? null;
  // An engine that was only started has been reported from the facts.
  if (host === null || host.engine.version === version) return [];
  return versionWarnings({ ...host.engine, version }, wanted.engine);
}

function describe(pem: string | null): Pick<Bootstrapped, 'agentKey' | 'certificateExpires'> {
  if (pem === null) return { agentKey: null, certificateExpires: null };
  const x509 = new X509Certificate(pem);
  return { agentKey: keyDigest(x509), certificateExpires: x509.validToDate.toISOString() };
}

function once(act: () => void): () => void {
  let done = false;
  return () => {
    if (!done) act();
    done = true;
  };
}
