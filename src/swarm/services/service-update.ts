/** Changes a Swarm service's specification and keeps every field that belt does not know. */
import * as v from 'valibot';

import { BeltError, isBeltError } from '../../errors.ts';
import { OUTDATED } from '../client/engine-call.ts';
import type { Swarm } from '../client/swarm.ts';
import { ApiService, type ApiSpec } from '../../planning/docker/objects.ts';
import { loginForUpdate, type UpdateLogin } from '../../planning/images/registry-login.ts';

const Inspected = v.pick(ApiService, ['Version', 'Spec', 'PreviousSpec']);
export type ServiceSpec = ApiSpec;

/** Attempts when another client changes the service between the read and the write. */
const ATTEMPTS = 5;

/** Resolves with the service's ID. `login` is for its image's registry. */
export async function createService(swarm: Pick<Swarm, 'engine'>, body: ServiceSpec, login?: string): Promise<string> {
  const answer = await swarm.engine({ method: 'POST', path: '/services/create', body, login });
  return v.parse(v.object({ ID: v.string() }), answer).ID;
}

/**
 * Updates the spec with `edit`, unless that returns null. Without `login`, the service keeps its own for the same
 * repository. False if the service is missing. Rejects with `engine`.
 */
export async function updateService(
  swarm: Pick<Swarm, 'engine'>,
  id: string,
  edit: (spec: ServiceSpec) => ServiceSpec | null,
  login?: string,
): Promise<boolean> {
  const path = `/services/${encodeURIComponent(id)}`;
  for (let attempt = 1; ; attempt += 1) {
    const answer = await swarm.engine({ method: 'GET', path, exact: true }).catch((error: unknown) => {
      if (isBeltError(error, 'engine') && !error.retryable) return null;
      throw error;
    });
    if (answer === null) return false;
    const service = v.safeParse(Inspected, answer);
    if (!service.success) throw new BeltError('engine', `Docker returned an invalid specification for service ${id}`);
    const body = edit(service.output.Spec);
    if (body === null) return true;
    try {
      await sendUpdate(
        swarm,
        `${path}/update?version=${service.output.Version.Index}`,
        body,
        loginForUpdate(service.output, body, login),
      );
      return true;
    } catch (error) {
      if (!isBeltError(error, 'engine') || error.reason !== OUTDATED || attempt >= ATTEMPTS) throw error;
    }
  }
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
