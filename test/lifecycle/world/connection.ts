/** A connection to an agent. It relays the reads that a command shares, and declines the rest, as an agent may. */
import { runSteps } from '../../../src/swarm-agent/node/observation.ts';
import { RELAY_LIMITS } from '../../../src/swarm-agent/protocol/relay-calls.ts';

export function connectionTo(io, agent, call) {
  const send = async ({ path, call: name, params }) => {
    // A declined read is repeated on its own connection, where it meets the story's fault exactly once.
    if (io.world.broken.some(({ times }) => times > 0)) throw new Error('declined');
    const answer = await (path ? io.engine(agent, { method: 'GET', path }, {}) : call(agent, name, params));
    return Buffer.from(JSON.stringify(answer));
  };

  const relayed = {
    async 'node.request'(request, { onChunk }) {
      const body = request.to === 'engine' && request.method === 'GET' && (await send(request).catch(() => null));
      if (body) onChunk(body);
      return { status: body ? 200 : null };
    },
    async 'node.observe'({ steps }, { onChunk, onEvent }) {
      const responses = await runSteps(steps, RELAY_LIMITS, send);
      for (const { body } of responses) onChunk(body);
      onEvent({ reads: responses.map(({ read, body }) => ({ read, bytes: body.length })) });
    },
  };

  return {
    call: (name, params, options) => relayed[name]?.(params, options) ?? call(agent, name, params, options),
    silentMs: 0,
    close() {},
  };
}
