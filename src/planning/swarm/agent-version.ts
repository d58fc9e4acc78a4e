/** The oldest agent that this release operates, and the advice for older ones. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { isBefore, releaseOf } from '../../input/release-version.ts';
import { compressNames } from '../../range/compress.ts';

export const MINIMUM_AGENT_VERSION = '0.8.0';
/** Older managers lack calls that a rolling upgrade makes. `belt bootstrap` requires none. */
const MINIMUM_FOR_ROLLING_UPGRADE = '0.3.0';

export interface AgentVersion {
  readonly name: string;
  /** `VERSION` or `VERSION+COMMIT`. */
  readonly agentVersion: string;
}

export const isSupported = (agentVersion: string): boolean => !isBefore(agentVersion, MINIMUM_AGENT_VERSION);

export function describeOldAgents(agents: readonly AgentVersion[]): string {
  const releases = new Set(agents.map(({ agentVersion }) => releaseOf(agentVersion)));
  const names = compressNames(agents.map(({ name }) => name));
  return `The agent on ${names} is too old (${[...releases].join(', ')}). This belt requires ${MINIMUM_AGENT_VERSION} or later.`;
}

export function oldAgentsError(agents: readonly AgentVersion[]): BeltError {
  const names = compressNames(agents.map(({ name }) => name));
  const canRoll = !agents.some(({ agentVersion }) => isBefore(agentVersion, MINIMUM_FOR_ROLLING_UPGRADE));
  const command = canRoll ? cmd`belt swarm upgrade --agent ${names}` : cmd`belt bootstrap ${names}`;
  return new BeltError('refused', describeOldAgents(agents), {
    hint: { commands: [command], text: 'Tasks keep running during the upgrade.', verbatim: true },
  });
}
