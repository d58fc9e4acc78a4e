/** Authorizes calls and routes them: node calls are answered here, cluster calls by the manager. */
import type { AgentHandle } from '../recovery/agent-handle.ts';
import { BeltError, cmd } from '../../errors.ts';
import { staleManager } from '../recovery/epoch-file.ts';
import type { Manager } from '../control/manager.ts';
import type { CallerIdentity } from '../rpc/authorize.ts';
import { CALLS, isCallName, type CheckedParams } from '../protocol/calls.ts';
import type { DataService } from './data-service.ts';
import type { MetricsService } from './metrics-service.ts';
import { nodeHandlers } from './node-calls.ts';
import { dispatch, type CallContext, type HandlerOf, type Handlers } from '../rpc/dispatch.ts';
import type { Relay, RelayOptions } from './relay.ts';
import { proxyHandlers } from './proxy-calls.ts';

/**
 * Whether the node is a manager according to the replicated state, or else the last membership received. After downtime
 * the membership is newer, and the current leader may be a worker in the state or missing from it.
 */
export function isKnownManager({ manager, identity }: AgentHandle, id: string): boolean {
  const group = manager?.group;
  const membership = identity.node?.membership;
  const isListed = identity.managers.some((one) => one.id === id);
  if (group === undefined || (membership?.epoch === group.epoch && membership.version > group.state.index))
    return isListed;
  const node = group.state.tables.nodes.get(id);
  return node === undefined ? isListed : node.role === 'manager';
}

/** The caller's role by our own records. A demoted manager counts as a worker, and an unknown manager as nothing. */
export function effectiveCaller(agent: AgentHandle, caller: CallerIdentity): CallerIdentity {
  if (caller.role !== 'manager') return caller;
  const known = isKnownManager(agent, caller.name);
  const isNode = agent.manager?.group.state.tables.nodes.has(caller.name) === true;
  return !known && isNode ? { ...caller, role: 'worker' } : { ...caller, known };
}

/** Returns the handler lookup. The agent's own handlers come first, then the manager's if the agent is a manager. */
export function callHandlers(
  agent: AgentHandle,
  data: DataService,
  metrics: MetricsService,
  relayed: Pick<RelayOptions, 'serveImages' | 'denied'>,
): HandlerOf {
  const volumes: RelayOptions['volumes'] = () => data.volumeReports();
  let relay: Promise<Relay> | undefined;
  const loadRelay = (): Promise<Relay> => {
    relay ??= import('./relay.ts').then(({ Relay }) => new Relay({ ...relayed, agent, volumes, handlerOf: guarded }));
    return relay;
  };

  const byManager: HandlerOf = (name) => {
    const handlers: Partial<Handlers> = requireManager(agent).handlers;
    const handler = handlers[name];
    if (handler === undefined) throw new BeltError('bad_request', `The leader does not handle ${name} requests`);
    return handler;
  };
  const own: Partial<Handlers> = {
    ...nodeHandlers(agent),
    ...data.handlers,
    ...proxyHandlers(agent),
    ...metrics.handlers,
    'node.request': async (params, context) => (await loadRelay()).request(params, context),
    'node.observe': async (params, context) => (await loadRelay()).observe(params, context),
    'notes.read': async (params, context) => {
      const read = async () => byManager('notes.read')(params, context);
      if (context.caller.role !== 'reader') return read();
      return (await import('./reader-view.ts')).readNoteAsReader(params.name, read);
    },
    forward: (params, context) => forwarded(agent, byManager, params, context),
  };
  const handlerOf: HandlerOf = (name) => own[name] ?? byManager(name);
  const forTokens = { agent, handlerOf, volumes };
  const guarded: HandlerOf = (name) => (params, context) =>
    context.caller.role === 'deployer'
      ? import('./token-calls.ts').then(({ answerToken }) => answerToken(forTokens, name, params, context))
      : handlerOf(name)(params, context);
  return guarded;
}

/** Authorizes the original caller again, because the forwarding manager may not know of that caller's demotion. */
function forwarded(
  agent: AgentHandle,
  byManager: HandlerOf,
  { call, params, request, caller, from }: CheckedParams<'forward'>,
  context: CallContext,
): Promise<unknown> {
  const protocol = isCallName(call) && CALLS[call].plane === 'join' ? 'join' : 'call';
  return dispatch(byManager, call, params, protocol, {
    ...context,
    caller: effectiveCaller(agent, caller),
    from,
    passedOnBy: context.caller.name,
    request,
  });
}

function requireManager({ manager, identity, trouble }: AgentHandle): Manager {
  const { machine } = identity.config;
  if (manager === null)
    throw new BeltError(
      'no_quorum',
      `${machine} is not ${trouble === null ? 'a manager' : `currently a manager: ${trouble}`}`,
      {
        machine,
        retryable: identity.role === 'manager',
        hint: cmd`belt swarm nodes`,
      },
    );
  const { epoch, newerEpoch } = manager.group;
  if (newerEpoch !== null) throw staleManager(epoch, newerEpoch);
  return manager;
}
