/** Compares a project's secrets with the deployed ones. A secret's name stands for its value. Pure. */
import { type ComposeProject, mapValues, type StackFile } from './compose.ts';
import { type LiveService, referencesOf } from './live.ts';

export interface SecretHistory {
  readonly services: readonly Pick<LiveService, 'Spec'>[];
  /** The oldest first. */
  readonly releases: readonly {
    readonly number: number;
    readonly status: string;
    readonly file: Pick<StackFile, 'secrets'>;
  }[];
}

const mountedSecrets = ({ services }: SecretHistory): Set<unknown> =>
  new Set(
    services.flatMap(({ Spec }) => referencesOf(Spec)).flatMap(({ kind, name }) => (kind === 'secret' ? name : [])),
  );

/**
 * The name in the swarm of each of the project's secrets that is deployed, by key. A deploy token can write any name
 * into a release, so a name counts only if a service of the stack mounts it.
 */
export function deployedSecrets(
  { secrets }: Pick<ComposeProject, 'secrets'>,
  history: SecretHistory,
): Map<string, string> {
  const mounted = mountedSecrets(history);
  const deployed = new Map<string, string>();
  for (const [key, declared] of Object.entries(secrets)) {
    // `docker stack deploy` uses the declared name.
    const names = [declared.name, ...history.releases.map(({ file }) => file.secrets[key]?.['name'])];
    const name = names.findLast((one) => mounted.has(one));
    if (!declared.external && typeof name === 'string') deployed.set(key, name);
  }
  return deployed;
}

/** Declares the `kept` secrets as external, so that their files are not read and their commands do not run. */
export function withKeptSecrets(project: ComposeProject, kept: ReadonlyMap<string, string>): ComposeProject {
  const secrets = mapValues(project.secrets, (declared, key) => {
    const name = kept.get(key);
    return name === undefined ? declared : { ...declared, name, external: true };
  });
  return { ...project, secrets };
}

/** The secrets of `file` that would return to a value that a newer one has replaced. */
export function revertedSecrets(
  file: Pick<StackFile, 'secrets'>,
  history: SecretHistory,
): { key: string; release: number }[] {
  const mounted = mountedSecrets(history);
  const deployed = history.releases.filter(({ status }) => status === 'deployed');
  return Object.entries(file.secrets).flatMap(([key, { name }]) => {
    const current = deployed.at(-1)?.file.secrets[key]?.['name'];
    if (current === undefined || current === name || mounted.has(name)) return [];

    // After a rollback, the live value is the older one.
    const ageOf = (one: unknown): number =>
      deployed.findIndex((release) => release.file.secrets[key]?.['name'] === one);
    if (ageOf(current) < ageOf(name)) return [];

    const earlier = deployed.findLast((release) => release.file.secrets[key]?.['name'] === name);
    return earlier === undefined ? [] : { key, release: earlier.number };
  });
}
