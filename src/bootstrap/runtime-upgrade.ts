/**
 * When a bootstrap moves a machine to a newer line of Node.js. Pure.
 *
 * That move can require a download and a package, so it must not be part of a recovery, a join or the forming of a
 * swarm. Those leave the runtime alone, and with it the agent, because a new agent requires the new runtime.
 */
import { isBefore } from '../input/release-version.ts';
import { AGENT_NODE } from '../swarm-agent/bundle.ts';
import type { DesiredState } from './desired-state.ts';
import type { Facts } from './facts.ts';
import { AGENT_PATH } from './steps/agent.ts';

/** Older agents are replaced by every bootstrap, because a restore may use calls that they lack. */
const OLDEST_KEPT_AGENT = '0.9.0';

export interface UpgradeChoice {
  /** The user has requested the upgrade. */
  readonly upgradesRuntime?: boolean | undefined;
  /** A list of steps decides by itself whether the runtime is replaced. */
  readonly only?: readonly string[] | undefined;
}

export const hasOlderRuntime = ({ runtimeMajor }: Facts): boolean => runtimeMajor !== null && runtimeMajor < AGENT_NODE;

/** Returns the machine's own runtime and agent as its desired state, or null if the bootstrap may replace them. */
export function keptPrograms(
  facts: Facts,
  { upgradesRuntime, only }: UpgradeChoice,
): Pick<DesiredState, 'runtime' | 'agent'> | null {
  if (upgradesRuntime === true || only !== undefined || !hasOlderRuntime(facts)) return null;

  const { runtime, agentOf, agentVersion: version } = facts;
  const sha256 = facts.files.get(AGENT_PATH);
  // A machine from a prepared image has the files, but has never run them.
  if (agentOf === null || runtime === null || sha256 === undefined) return null;
  if (version === null || isBefore(version, OLDEST_KEPT_AGENT)) return null;

  return { runtime, agent: { path: AGENT_PATH, sha256, version } };
}
