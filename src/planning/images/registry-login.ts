/** Decides which registry login a service has after an update. Docker stores logins, but never reveals them. Pure. */
import * as v from 'valibot';

import { repositoryOf } from './reference.ts';

/** `{}` as the header `X-Registry-Auth`. It erases the stored login, which Docker keeps only without the header. */
const EMPTY_LOGIN = 'e30=';
const CREDENTIAL = /^(username|password|auth|identitytoken|registrytoken)$/i;
const Fields = v.pipe(v.string(), v.parseJson(), v.record(v.string(), v.unknown()));

/** Returns the header if it has credentials. Docker's client also sends one when it is not logged in. */
export function loginIn(header: string | undefined): string | undefined {
  const fields = v.safeParse(Fields, Buffer.from(header ?? '', 'base64url').toString());
  if (!fields.success) return undefined;
  return Object.entries(fields.output).some(([key, value]) => CREDENTIAL.test(key) && value) ? header : undefined;
}

interface WithImage {
  readonly TaskTemplate: { readonly ContainerSpec?: { readonly Image?: string | null | undefined } | undefined };
}

export const hasSameRepository = (a: WithImage, b: WithImage): boolean =>
  repositoryOf(a.TaskTemplate.ContainerSpec?.Image ?? '') === repositoryOf(b.TaskTemplate.ContainerSpec?.Image ?? '');

export interface UpdateLogin {
  /** The header `X-Registry-Auth`. */
  readonly login: string | undefined;
  /** What to append to the query of the update. */
  readonly query: string;
}

/**
 * A `given` login replaces the stored one. Otherwise a stored login stays with its repository, because Docker would
 * send it to whichever registry the next image names.
 */
export function loginForUpdate(
  { Spec, PreviousSpec }: { readonly Spec: WithImage; readonly PreviousSpec?: WithImage | null | undefined },
  next: WithImage,
  given: string | undefined,
): UpdateLogin {
  const login = loginIn(given);
  if (login !== undefined || hasSameRepository(Spec, next)) return { login, query: '' };
  if (PreviousSpec && hasSameRepository(PreviousSpec, next)) return { login, query: '&registryAuthFrom=previous-spec' };
  return { login: EMPTY_LOGIN, query: '' };
}
