/**
 * Checks the clients affected by an engine upgrade: the local docker CLI, and services that mount the Docker socket.
 */

import { inRanges, type VersionRange } from '../../bootstrap/engine-numbers.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import { tryProgram } from '../../concurrency/subprocess.ts';

/** The timeout for `docker --version`. */
const VERSION_TIMEOUT_MS = 5_000;

/** Releases whose client and daemon both refuse the API of releases before `oldest` (API 1.44 and 1.40). */
const MINIMUM_API: readonly { readonly releases: VersionRange; readonly oldest: string }[] = [
  { releases: ['29.0.0', '29.3.0'], oldest: '25' },
  { releases: ['29.3.0', '1000'], oldest: '19.03' },
];

/** Whether a client of one release and an engine of the other have no API version in common. Pure. */
export function areIncompatible(one: string, other: string): boolean {
  const refuses = (newer: string, older: string): boolean =>
    MINIMUM_API.some(({ releases, oldest }) => inRanges(newer, [releases]) && inRanges(older, [['0', oldest]]));
  return refuses(one, other) || refuses(other, one);
}

/** Whether this client is incompatible with any engine from 20.10 on. Pure. */
export function mayBeIncompatible(client: string): boolean {
  return ['20.10', ...MINIMUM_API.map(({ releases }) => releases[0])].some((engine) => areIncompatible(client, engine));
}

/** Returns the warnings for installing these engine versions. `client` is null if docker is not installed locally. */
export function clientWarnings(
  versions: readonly string[],
  client: string | null,
  workload: Workload | null,
): string[] {
  const [version] = versions;
  if (version === undefined) return [];
  const users = (workload?.services ?? []).filter(({ usesEngine }) => usesEngine).map(({ name }) => name);
  const incompatible = versions.find((one) => client !== null && areIncompatible(client, one));
  return [
    ...(incompatible === undefined
      ? []
      : [
          `The local docker client ${client} has no API version in common with Docker Engine ${incompatible}. Install a matching client.`,
        ]),
    ...(users.length > 0
      ? [`Services that mount the Docker socket must be compatible with Docker Engine ${version}: ${users.join(', ')}`]
      : []),
  ];
}

/** Returns the version of the local docker CLI, or null if there is none. */
export async function localClientVersion(env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<string | null> {
  const { code, stdout } = await tryProgram('docker', ['--version'], { env, signal, timeoutMs: VERSION_TIMEOUT_MS });
  signal.throwIfAborted();
  return code === 0 ? (/version (\d[\d.]*)/.exec(stdout)?.[1] ?? null) : null;
}
