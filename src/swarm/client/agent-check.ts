/**
 * Finds agents below the minimum version. No other code asks how old an agent is.
 *
 * An agent's health has the oldest version that it knows of, so an up-to-date cluster costs no call. Otherwise the node
 * records name the suspects, and their agents have the last word: a record is outdated after an upgrade without quorum.
 */
import { chunk } from 'es-toolkit/array';

import { runAll } from '../../concurrency/run-all.ts';
import { failureIn } from '../../errors.ts';
import { type AgentVersion, isSupported } from '../../planning/swarm/agent-version.ts';
import type { Answer, Survey } from '../../planning/swarm/survey.ts';
import type { CallParams, CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { AgentCallOptions, ClusterCall, NodeCall } from './agent-client.ts';

const ANSWER_MS = 5_000;
const CONCURRENCY = 50;

/** Its calls must not start the check again. */
export interface UncheckedSwarm {
  cluster<N extends ClusterCall>(call: N, params: CallParams<N>): Promise<CallResult<N>>;
  node<N extends NodeCall>(
    name: string,
    call: N,
    params: CallParams<N>,
    options: AgentCallOptions,
  ): Promise<CallResult<N>>;
  readonly signal: AbortSignal;
}

interface AgentCheckOptions {
  /** Ends the command by throwing, or lets it continue. */
  readonly onOldAgents: (agents: readonly AgentVersion[]) => void;
  /** Also check each machine whose health the command reads. That requires no quorum. */
  readonly checksAnswers: boolean;
  readonly dryRun: boolean;
}

const isUpToDate = ({ oldestAgent }: Pick<Survey, 'oldestAgent'>): boolean =>
  oldestAgent !== undefined && isSupported(oldestAgent);

/** The versions of those agents that answer. */
async function askAgents(swarm: UncheckedSwarm, names: readonly string[]): Promise<AgentVersion[]> {
  const ask = (name: string) => swarm.node(name, 'node.facts', {}, { timeoutMs: ANSWER_MS });
  const outcomes = await runAll(names, ask, { limit: CONCURRENCY, signal: swarm.signal, nameOf: (name) => name });
  return outcomes.flatMap((one) => (one.ok ? { name: one.name, agentVersion: one.value.agentVersion } : []));
}

/** Whether the agent's version is below the minimum. Throws if it does not answer. */
export async function isOldAgent(swarm: Pick<UncheckedSwarm, 'node'>, name: string): Promise<boolean> {
  const { agentVersion } = await swarm.node(name, 'node.facts', {}, { timeoutMs: ANSWER_MS });
  return !isSupported(agentVersion);
}

/** Shared by all steps of one command. */
export class AgentCheck {
  readonly #options: AgentCheckOptions;
  #hasCheckedCluster = false;

  constructor(options: AgentCheckOptions) {
    this.#options = options;
  }

  /** Checks all nodes, once. Requires quorum. A node that is down is left out, because it cannot be upgraded. */
  async checkCluster(swarm: UncheckedSwarm, survey: Survey): Promise<void> {
    if (this.#hasCheckedCluster) return;

    const old = isUpToDate(survey) ? [] : await this.#findOldNodes(swarm);
    if (old.length > 0) this.#options.onOldAgents(old);
    this.#hasCheckedCluster = true;
  }

  async checkAnswers(swarm: UncheckedSwarm, answers: readonly Answer[]): Promise<void> {
    if (!this.#options.checksAnswers) return;

    const suspects = answers.flatMap(({ machine, health }) => (health === null || isUpToDate(health) ? [] : machine));
    const old = (await askAgents(swarm, suspects)).filter(({ agentVersion }) => !isSupported(agentVersion));
    if (old.length > 0) this.#options.onOldAgents(old);
  }

  async #findOldNodes(swarm: UncheckedSwarm): Promise<AgentVersion[]> {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const suspects = nodes.filter(({ agentVersion, status }) => !isSupported(agentVersion) && status !== 'down');

    // Once an agent confirms its record, the command ends anyway, so a large cluster's other agents are not asked.
    const old: AgentVersion[] = [];
    for (const batch of chunk(suspects, CONCURRENCY)) {
      const names = old.length > 0 ? [] : batch.map(({ name }) => name);
      const answers = new Map((await askAgents(swarm, names)).map(({ name, agentVersion }) => [name, agentVersion]));

      for (const { name, status, agentVersion: recorded } of batch) {
        const agentVersion = answers.get(name) ?? recorded;
        if (isSupported(agentVersion)) await this.#record(swarm, { name, agentVersion });
        else if (answers.has(name) || status === 'ready') old.push({ name, agentVersion });
      }
    }
    return old;
  }

  /** A reader may not write the record, which then stays outdated. */
  async #record(swarm: UncheckedSwarm, { name, agentVersion }: AgentVersion): Promise<void> {
    if (!this.#options.dryRun) await swarm.cluster('nodes.release', { node: name, agentVersion }).catch(failureIn);
  }
}
