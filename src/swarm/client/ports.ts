import type { executeBootstrap } from '../../bootstrap/bootstrap-machines.ts';
import type { createAgentClient } from './agent-client.ts';
import type { callEngine, openAgentPort } from './engine-call.ts';

/** How belt installs and calls its agents. */
export interface AgentPort {
  readonly install: typeof executeBootstrap;
  readonly createClient: typeof createAgentClient;
}

/** How belt reaches the Docker Engines and the image store behind the agents. */
export interface EnginePort {
  readonly call: typeof callEngine;
  readonly connect: typeof openAgentPort;
}
