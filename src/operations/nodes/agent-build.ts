/** Compares the build that an agent reports with the build of this belt. */
import { isNewer } from '../../input/release-version.ts';

export interface AgentBuild {
  readonly agentVersion: string;
  /** Null for agents before 0.3.0, which report no commit. */
  readonly agentCommit: string | null;
  /** `different` is the same version from another commit: commits cannot be ordered. */
  readonly agentStatus: 'current' | 'outdated' | 'newer' | 'different';
}

/** Both arguments have the form `VERSION` or `VERSION+COMMIT`. */
export function compareAgentBuild(reported: string, own: string): AgentBuild {
  const [agentVersion = '', agentCommit = null] = reported.split('+');
  const [ownVersion = ''] = own.split('+');
  const build = { agentVersion, agentCommit };
  if (reported === own) return { ...build, agentStatus: 'current' };
  if (isNewer(ownVersion, agentVersion)) return { ...build, agentStatus: 'outdated' };
  return { ...build, agentStatus: isNewer(agentVersion, ownVersion) ? 'newer' : 'different' };
}
