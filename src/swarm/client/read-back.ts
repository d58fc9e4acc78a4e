/** Finds out whether a write whose answer was lost has been carried out. A name alone proves nothing. */
import * as v from 'valibot';

import { type BeltError, failureIn, isBeltError } from '../../errors.ts';
import { EXISTS, type EngineRequest, IMMUTABLE, NOT_FOUND, OUTDATED } from './engine-call.ts';
import { hasAllOf, isSameSpec } from './own-write.ts';

type Send = (request: EngineRequest) => Promise<unknown>;

/** The writes that are safe to send twice. Docker rejects the second one, because of its name or its version. */
const WRITE =
  /^\/(?:(services|configs|secrets|networks)\/create|((?:services|configs|secrets|nodes)\/[^/?]+|swarm)\/update)(?:\?|$)/;

/** These set a container's state, so a second request changes nothing. */
const IDEMPOTENT = /^\/containers\/[^/?]+\/(start|stop|update)(\?|$)/;

export const isRepeatable = ({ method, path }: EngineRequest): boolean =>
  method !== 'POST' || WRITE.test(path) || IDEMPOTENT.test(path);

const Stored = v.looseObject({ ID: v.string(), Spec: v.looseObject({}) });
const Network = v.looseObject({ Id: v.string() });
const Named = v.looseObject({ Name: v.string() });
const Attached = v.looseObject({
  TaskTemplate: v.looseObject({ Networks: v.array(v.looseObject({ Target: v.string() })) }),
});

/**
 * Whether the secret at `path` has this content. Docker never returns a secret, but it checks the content of an update
 * before its version. An outdated version therefore gets the answer without changing anything.
 */
export async function secretHasData(send: Send, path: string, spec: object): Promise<boolean> {
  const answer = await send({ method: 'POST', path: `${path}/update?version=1`, body: spec }).catch(failureIn);
  if (!isBeltError(answer) || answer.reason === OUTDATED) return true;
  if (answer.reason === IMMUTABLE) return false;
  throw answer;
}

/** Docker stores the ID of each network that a service names. */
async function withNetworkIds(send: Send, spec: object): Promise<object> {
  if (!v.is(Attached, spec)) return spec;

  const Networks: object[] = [];
  for (const use of spec.TaskTemplate.Networks) {
    const network = await send({ method: 'GET', path: `/networks/${encodeURIComponent(use.Target)}` });
    Networks.push({ ...use, Target: v.is(Network, network) ? network.Id : use.Target });
  }
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks } };
}

/** Returns the answer that the write would have got, or null if the object at `path` has other content. */
async function answerIfStored(send: Send, path: string, body: object): Promise<object | null> {
  const stored = await send({ method: 'GET', path, exact: true });
  if (path.startsWith('/networks/')) {
    const { CheckDuplicate: _flag, ...sent } = body as Readonly<Record<string, unknown>>;
    return v.is(Network, stored) && hasAllOf(sent, stored) ? { Id: stored.Id } : null;
  }
  if (!v.is(Stored, stored)) return null;

  const isSecret = path.startsWith('/secrets/');
  const isSame = isSecret
    ? isSameSpec({ ...body, Data: null }, { ...stored.Spec, Data: null }) && (await secretHasData(send, path, body))
    : isSameSpec(await withNetworkIds(send, body), stored.Spec);
  return isSame ? { ID: stored.ID } : null;
}

/** Returns the answer of a write that Docker rejects only because it has already been carried out, or else null. */
export async function readBack(send: Send, request: EngineRequest, rejection: BeltError): Promise<object | null> {
  const { method, path, body = {} } = request;
  if (method === 'DELETE') return rejection.reason === NOT_FOUND ? {} : null;

  const [, created, updated] = WRITE.exec(path) ?? [];
  if (created !== undefined && rejection.reason === EXISTS && v.is(Named, body))
    return answerIfStored(send, `/${created}/${encodeURIComponent(body.Name)}`, body);
  if (updated !== undefined && rejection.reason === OUTDATED) return answerIfStored(send, `/${updated}`, body);
  return null;
}
