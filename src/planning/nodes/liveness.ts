/**
 * What the status of a node means. Pure.
 *
 * belt's leader reports on the node's agent, and Docker's leader on its engine. The two are independent: an engine keeps
 * running its tasks, and obeys Swarm, while its agent is down. After an election, each leader lists a node as `unknown`
 * until the node has had time to reconnect, so "not ready" and "down" are different questions.
 */

export type Liveness = 'ready' | 'down' | 'unknown';

/** A machine that is not a node is null or undefined. Every question about it is answered with false. */
type Agent = { readonly status: Liveness } | null | undefined;

export interface NodeLiveness {
  /** The agent's state. */
  readonly status: Liveness;
  /** Missing if Docker was not asked. */
  readonly engine?: Liveness | 'none' | undefined;
}
type Node = NodeLiveness | null | undefined;

export const isAgentReady = (node: Agent): boolean => node?.status === 'ready';
export const isAgentDown = (node: Agent): boolean => node?.status === 'down';
export const isAgentUnknown = (node: Agent): boolean => node?.status === 'unknown';

/** Whether a call to the agent is worth trying. This says nothing about the node's tasks. */
export const mayAnswer = (node: Agent): boolean => isAgentReady(node) || isAgentUnknown(node);

const isEngineReady = (node: Node): boolean => node?.engine === 'ready';
export const isEngineDown = (node: Node): boolean => node?.engine === 'down';

/** Whether either leader hears from the machine. */
export const showsLife = (node: Node): boolean => isAgentReady(node) || isEngineReady(node);

/** Whether the node is healthy enough for new tasks. Its availability is the operator's choice, and is not included. */
export const canTakeWork = (node: Node): boolean => isAgentReady(node) && !isEngineDown(node);

/** Only Docker can rule that out. */
export const mayRunTasks = (node: Node): boolean => node != null && !isEngineDown(node);

/** Whether a new leader has yet to find out if the node is alive. */
export const isUndecided = (node: Node): boolean =>
  isAgentUnknown(node) || (isAgentReady(node) && node?.engine === 'unknown');

/** Reads `Status.State` of a Docker node. A node that Docker does not list is down. */
export function engineLiveness(state: string | undefined): Liveness {
  if (state === undefined) return 'down';
  return state === 'ready' || state === 'down' ? state : 'unknown';
}
