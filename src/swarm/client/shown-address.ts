import { splitHostPort } from '../../net/addresses.ts';

/** Names an address in messages. `dialed` has another port than `listed` only if it is the local end of a tunnel. */
export function shownAddress(listed: string, dialed: string): string {
  return splitHostPort(listed)?.port === splitHostPort(dialed)?.port ? dialed : `${listed} through the SSH tunnel`;
}
