/** Changes a Swarm service's specification and keeps every field that belt does not know. */
import * as v from 'valibot';

import { BeltError, isBeltError } from '../../errors.ts';
import { retryConflicts } from '../client/conflicts.ts';
import type { Swarm } from '../client/swarm.ts';
import { ApiService, type ApiSpec } from '../../planning/docker/objects.ts';
import { loginForUpdate, type UpdateLogin } from '../../planning/images/registry-login.ts';
import { hasUnsafeOrder, mustStopFirst, withSafeOrder } from '../../planning/stacks/update-order.ts';
import { settingsOf } from '../../planning/stacks/diff.ts';

const Inspected = v.pick(ApiService, ['Version', 'Spec', 'PreviousSpec']);
export type ServiceSpec = ApiSpec;

/** Resolves with the service's ID. `login` is for its image's registry. */
export async function createService(swarm: Pick<Swarm, 'engine'>, body: ServiceSpec, login?: string): Promise<string> {
  const answer = await swarm.engine({ method: 'POST', path: '/services/create', body: withSafeOrder(body), login });
  return v.parse(v.object({ ID: v.string() }), answer).ID;
}

/**
 * Updates the spec with `edit`, unless that returns null. Without `login`, the service keeps its own for the same
 * repository. A service with data gets a safe update order. False if the service is missing. Rejects with `engine`.
 */
export async function updateService(
  swarm: Pick<Swarm, 'engine'>,
  id: string,
  edit: (spec: ServiceSpec) => ServiceSpec | null,
  login?: string,
): Promise<boolean> {
  const update = (mayPrepare: boolean): Promise<Written> =>
    retryConflicts(() => writeService(swarm, id, { edit, login, mayPrepare }));
  const first = await update(true);
  return (first === 'prepared' ? await update(false) : first) === 'done';
}

/** `prepared` means that only the update order was written. */
type Written = 'done' | 'missing' | 'prepared';

interface Write {
  readonly edit: (spec: ServiceSpec) => ServiceSpec | null;
  readonly login: string | undefined;
  readonly mayPrepare: boolean;
}

async function writeService(
  swarm: Pick<Swarm, 'engine'>,
  id: string,
  { edit, login, mayPrepare }: Write,
): Promise<Written> {
  const path = `/services/${encodeURIComponent(id)}`;
  const answer = await swarm.engine({ method: 'GET', path, exact: true }).catch((error: unknown) => {
    if (isBeltError(error, 'engine') && !error.retryable) return null;
    throw error;
  });
  if (answer === null) return 'missing';

  const service = v.safeParse(Inspected, answer);
  if (!service.success) throw new BeltError('engine', `Docker returned an invalid specification for service ${id}`);
  const live = service.output.Spec;
  const wanted = edit(live);
  if (wanted === null) return 'done';

  // Docker rolls back in the order of the previous specification, so a separate update corrects that one first.
  const prepares = mayPrepare && hasUnsafeOrder(live, wanted) && mustStopFirst(wanted);
  const replaced = settingsOf(live) === settingsOf(wanted) ? undefined : live;
  const body = prepares ? withSafeOrder(live, wanted) : withSafeOrder(wanted, replaced);
  await sendUpdate(
    swarm,
    `${path}/update?version=${service.output.Version.Index}`,
    body,
    loginForUpdate(service.output, body, prepares ? undefined : login),
  );
  return prepares ? 'prepared' : 'done';
}

async function sendUpdate(
  swarm: Pick<Swarm, 'engine'>,
  path: string,
  body: ServiceSpec,
  { login, query }: UpdateLogin,
): Promise<void> {
  try {
    await swarm.engine({ method: 'POST', path: path + query, body, login });
  } catch (error) {
    if (query === '' || !isBeltError(error, 'forbidden')) throw error;
    // A deploy token may not choose among the stored logins. The agent chooses for it, by the same rule.
    await swarm.engine({ method: 'POST', path, body, login });
  }
}
